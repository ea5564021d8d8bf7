cairn_test(master_trees_test SOURCES retention_test.cc DEPS cairn::master_trees)
