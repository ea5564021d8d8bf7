cairn_test(chunk_agent_test
  SOURCES
    ../replication/chunk_cluster.cc
    chunks_proof_test.cc
    disk_facts_test.cc
    disks_below_test.cc
    server_agent_test.cc
    server_state_test.cc
    state_keeper_test.cc
  DEPS cairn::chunkserver)
