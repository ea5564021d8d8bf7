cairn_test(master_service_test
  SOURCES
    ../../common/runtime/test_worlds.cc
    add_master_test.cc
    disk_warnings_test.cc
    expired_mounts_test.cc
    finalizer_test.cc
    footprints_test.cc
    freeze_test.cc
    journals_random_test.cc
    journals_test.cc
    lapses_test.cc
    locks_test.cc
    open_at_master_test.cc
    recalls_failover_test.cc
    recalls_test.cc
    status_pages_test.cc
    waiting_master_test.cc
    warning_codes_test.cc
  DEPS cairn::master_service)

cairn_script_test(NAME master_program_test SCRIPT program_test.py LABELS asan NEEDS cairn-master READS deploy/config)
cairn_long_test(master_service_journals_random_long_test PROGRAM master_service_test SOURCE journals_random_test.cc)
