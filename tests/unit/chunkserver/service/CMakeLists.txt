cairn_test(chunk_service_test
  SOURCES
    ../replication/chunk_cluster.cc
    chunk_service_test.cc
    real_cluster_test.cc
    servers_by_label_test.cc
  DEPS cairn::chunkserver)

cairn_script_test(NAME chunkserver_program_test SCRIPT program_test.py NEEDS cairn-chunkserver READS deploy/config)
