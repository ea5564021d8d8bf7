# Ordered key-value stores, and their implementation with LevelDB.
cairn_library(kv
  SOURCES
    folder.cc
    leveldb_crc32c.cc
    leveldb_env.cc
    leveldb_log.cc
    leveldb_status.cc
    leveldb_store.cc
    merge_thread.cc
    make_file_durable.cc
    table_sums.cc
    watched_store.cc
    write_behind_store.cc
  DEPS cairn::base cairn::runtime
  PRIVATE_DEPS leveldb::static)
# LevelDB is built without RTTI, which classes derived from its own would otherwise refer to.
set_source_files_properties(leveldb_env.cc PROPERTIES COMPILE_OPTIONS -fno-rtti)
