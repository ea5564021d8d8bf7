cairn_test(master_trees_test
  SOURCES
    quota_freezes_test.cc
    retention_test.cc
    snapshot_readers_test.cc
    tree_needs_test.cc
  DEPS cairn::master_trees cairn::kv cairn::master_check)
