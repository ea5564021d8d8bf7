cairn_test(master_check_test SOURCES metadata_check_test.cc DEPS cairn::master_check cairn::master_namespace cairn::kv cairn::runtime)
