cairn_test(kv_test
  SOURCES
    crash_test.cc
    damage_test.cc
    damaged_table_test.cc
    get_cached_test.cc
    kv_store_test.cc
    merge_test.cc
    ../sim/persistent_map_test.cc
    write_behind_store_test.cc
  DEPS cairn::kv leveldb::static Threads::Threads)
cairn_long_test(kv_crash_long_test PROGRAM kv_test SOURCE crash_test.cc)

# A program of its own, so that ThreadSanitizer needs only a small build.
cairn_test(kv_threads_test SOURCES leveldb_env_test.cc DEPS cairn::kv leveldb::static LABELS threads)
