cairn_test(locks_test
  SOURCES
    inode_locks_test.cc
    lock_waits_test.cc
  DEPS cairn::locks)
