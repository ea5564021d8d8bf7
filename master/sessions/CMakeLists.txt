# Sessions of clients, recalls of their leases, and requests that wait for locks.
cairn_library(master_sessions PART_OF master_leader
  SOURCES
    footprints.cc
    lapses.cc
    lock_requests.cc
    name_turns.cc
    recalls.cc
    recent_lockers.cc
    recent_names.cc
    removals.cc
    restart_reports.cc
    sessions.cc
    silent_holdings.cc
    tree_scope.cc
    unreported.cc
    writers.cc
  DEPS cairn::master_activity cairn::master_core cairn::master_leases cairn::master_nearness cairn::locks
    cairn::proto cairn::runtime cairn::base)
