cairn_test(import_test SOURCES import_test.cc surviving_master_test.cc
  DEPS cairn::master_check cairn::master_restore cairn::master_service LABELS unit TIMEOUT 60)
