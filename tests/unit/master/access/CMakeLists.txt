cairn_test(master_access_test
  SOURCES
    client_access_test.cc
    file_paths_test.cc
    judge_test.cc
    judge_threads_test.cc
  DEPS cairn::master_access cairn::master_namespace cairn::kv cairn::runtime)
