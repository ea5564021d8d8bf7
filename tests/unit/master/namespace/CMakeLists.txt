cairn_test(master_namespace_test
  SOURCES
    attributes_test.cc
    chunk_test.cc
    clone_test.cc
    journal_test.cc
    local_changes_test.cc
    locks_test.cc
    machine_test.cc
    parents_test.cc
    pass_chunk_test.cc
    posix_acl_test.cc
    records_test.cc
    replica_test.cc
    reserved_test.cc
    restore_test.cc
    session_test.cc
    steps_test.cc
    tree_test.cc
  DEPS cairn::master_namespace cairn::kv cairn::runtime
  LABELS unit
  TIMEOUT 120)

cairn_test(master_namespace_random_test
  SOURCES random_test.cc
  DEPS cairn::master_check cairn::master_namespace cairn::kv cairn::runtime
  LABELS unit
  TIMEOUT 240)

cairn_test(master_namespace_random_trees_test
  SOURCES random_trees_test.cc
  DEPS cairn::master_check cairn::master_namespace cairn::kv cairn::runtime
  LABELS unit
  TIMEOUT 120)

cairn_test(master_namespace_trees_test
  SOURCES clone_tree_test.cc damaged_trees_test.cc quota_test.cc snapshot_test.cc trash_test.cc upgrade_test.cc
  DEPS cairn::master_check cairn::master_namespace cairn::kv cairn::runtime
  LABELS unit
  TIMEOUT 120)
