cairn_test(chunk_store_test
  SOURCES
    disks/chunk_places_test.cc
    parts/chunk_table_test.cc
    log/compressed_file_test.cc
    compression/compression_test.cc
    data_folders_test.cc
    disk_meter_test.cc
    disks/disk_watch_test.cc
    space/erased_test.cc
    extent_map_test.cc
    hard_disks/hard_disk_test.cc
    hard_disks/index_place_test.cc
    space/orphaned_data_test.cc
    disks/physical_disks_test.cc
    parts/segment_watch_test.cc
    store_crash_test.cc
    parts/store_durability_test.cc
    store_fault_test.cc
    store_index_test.cc
    parts/store_install_test.cc
    parts/store_parts_test.cc
    store_random_test.cc
    parts/store_relatives_test.cc
    parts/store_requests_test.cc
    disks/store_set_moves_test.cc
    disks/store_set_test.cc
    space/store_space_test.cc
    store_test.cc
    log/value_log_test.cc
    space/views_test.cc
  DEPS cairn::chunk_store)

# A program of its own, so that ThreadSanitizer needs only a small build.
cairn_test(chunk_store_threads_test
  SOURCES space/cleaner_threads_test.cc store_threads_test.cc
  DEPS cairn::chunk_store
  LABELS threads)
