# The connection to the masters.
cairn_library(chunk_agent PART_OF chunk_services
  SOURCES
    disk_facts.cc
    disks_below.cc
    server_agent.cc
    server_state.cc
    state_keeper.cc
  DEPS cairn::activity cairn::base cairn::chunk_replication cairn::chunk_store cairn::proto cairn::rpc cairn::runtime)
