cairn_test(chunk_replication_test
  SOURCES
    chunk_cluster.cc
    chunk_copier_test.cc
    copy_budget_test.cc
    version_rule_test.cc
    write_path_test.cc
  DEPS cairn::chunk_version_rule cairn::chunkserver)
