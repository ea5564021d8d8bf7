# The last events of the cluster, for `cairn events` and the dashboard.
cairn_library(master_events PART_OF master_leader
  SOURCES
    action_texts.cc
    event_list.cc
    events.cc
    server_watch.cc
  DEPS cairn::master_access cairn::master_core cairn::master_namespace cairn::rpc cairn::proto cairn::runtime cairn::base)
