cairn_test(namespace_rules_test
  SOURCES
    actor_test.cc
    inode_numbers_test.cc
    operations_test.cc
    quota_errors_test.cc
  DEPS cairn::namespace_rules)
