cairn_test(chunk_service_test
  SOURCES
    ../replication/chunk_cluster.cc
    chunk_service_test.cc
    ../real_cluster_test.cc
    ../servers_by_label_test.cc
  DEPS cairn::chunkserver)
