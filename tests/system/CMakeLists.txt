# cairn_script_test(... LABELS system) uses real processes and mounts.

# A test program, not installed: an in-memory file system with the real FUSE side.
add_executable(memory_mount memory_mount.cc)
set_target_properties(memory_mount PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
target_include_directories(memory_mount PRIVATE "${PROJECT_SOURCE_DIR}" "${CAIRN_GENERATED_DIR}")
target_link_libraries(memory_mount PRIVATE cairn::fuse cairn::memory_file_system cairn_warnings)

# Also a test program: damages a metadata dump.
add_executable(damage_dump damage_dump.cc)
set_target_properties(damage_dump PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
target_include_directories(damage_dump PRIVATE "${PROJECT_SOURCE_DIR}" "${CAIRN_GENERATED_DIR}")
target_link_libraries(damage_dump PRIVATE cairn::master_namespace cairn::dump cairn_warnings)

cairn_test(fuse_memory_test
  SOURCES
    fuse_end_test.cc
    fuse_hang_test.cc
    fuse_listing_test.cc
    fuse_memory_test.cc
    fuse_recall_test.cc
    mount_fixture.cc
  DEPS cairn::fuse
  LABELS system asan
  TIMEOUT 400
  NEEDS memory_mount)

# These use a complete local cluster of real processes (local_cluster.py): bad input, access control, faults, real
# tools, and a short run under the sanitizers.
cairn_script_test(
  NAME bad_input_test
  SCRIPT bad_input_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME local_test
  SCRIPT local_test.py
  LABELS system
  TIMEOUT 200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME local_long_test
  SCRIPT local_test.py
  ARGS a_hung_master_ends_the_wait_after_a_minute
  LABELS system long
  TIMEOUT 200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME upkeep_system_test
  SCRIPT upkeep_test.py
  LABELS system
  TIMEOUT 800
  NEEDS cairn cairn-master cairn-chunkserver failing_disk)
cairn_script_test(
  NAME transport_security_test
  SCRIPT tls_test.py
  LABELS system
  TIMEOUT 200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME image_test
  SCRIPT image_test.py
  LABELS system
  TIMEOUT 600
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME exports_system_test
  SCRIPT export_test.py
  LABELS system
  TIMEOUT 150
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME sanitizer_test
  SCRIPT sanitizer_test.py
  LABELS system asan
  TIMEOUT 120
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME fsck_test
  SCRIPT fsck_test.py
  LABELS system
  TIMEOUT 240
  NEEDS cairn cairn-master cairn-chunkserver damage_dump)
cairn_script_test(
  NAME mount_memory_test
  SCRIPT mount_memory_test.py
  LABELS system
  TIMEOUT 120
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME dead_mount_test
  SCRIPT dead_mount_test.py
  LABELS system
  TIMEOUT 180
  NEEDS cairn cairn-master cairn-chunkserver)
# The process of a mount is replaced.
add_library(faulty_process MODULE faulty_process.cc)
set_target_properties(faulty_process PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
target_link_libraries(faulty_process PRIVATE cairn_warnings)
cairn_script_test(
  NAME restart_test
  SCRIPT restart_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver faulty_process)
cairn_script_test(
  NAME restart_programs_test
  SCRIPT restart_programs_test.py
  LABELS system
  TIMEOUT 900
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME restart_programs_long_test
  SCRIPT restart_programs_test.py
  ARGS --seconds 120
  LABELS system long
  TIMEOUT 1800
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME local_names_test
  SCRIPT local_names_test.py
  LABELS system
  TIMEOUT 240
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME faults_test
  SCRIPT faults_test.py
  LABELS system
  TIMEOUT 900
  ALONE
  NEEDS cairn cairn-master cairn-chunkserver)
# Mostly waits: for elections, and for a log that is long enough to be truncated.
cairn_script_test(
  NAME group_test
  SCRIPT group_test.py
  LABELS system
  TIMEOUT 600
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME group_cut_off_test
  SCRIPT group_cut_off_test.py
  LABELS system
  TIMEOUT 200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME status_test
  SCRIPT status_test.py
  LABELS system
  TIMEOUT 120
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME mtu_test
  SCRIPT mtu_test.py
  LABELS system
  TIMEOUT 120
  NEEDS cairn cairn-master cairn-chunkserver)
# Four failovers, a mount that knows only one master, and a replaced master. By hand: failover_test.py --rounds 50.
cairn_script_test(
  NAME failover_test
  SCRIPT failover_test.py
  LABELS system
  TIMEOUT 300
  ALONE
  NEEDS cairn cairn-master cairn-chunkserver)
# Two and three mounts: each sees the others' changes immediately, even with an older kernel's features.
cairn_script_test(
  NAME coherence_test
  SCRIPT coherence_test.py
  LABELS system
  TIMEOUT 360
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME contended_names_test
  SCRIPT contended_names_test.py
  LABELS system
  TIMEOUT 240
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME storm_test
  SCRIPT storm_test.py
  LABELS system
  TIMEOUT 180
  ALONE
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME storm_long_test
  SCRIPT storm_test.py
  ARGS --seconds 600
  LABELS system long
  TIMEOUT 1200
  NEEDS cairn cairn-master cairn-chunkserver)
# git, make, rsync, tail and mail on two mounts at the same time; appends, removed open files, and ends that must write
# all data.
cairn_script_test(
  NAME apps_test
  SCRIPT apps_test.py
  LABELS system
  TIMEOUT 200
  NEEDS cairn cairn-master cairn-chunkserver)
# Several mounts on Debian 12's own kernel, in a virtual machine.
cairn_script_test(
  NAME old_kernel_test
  SCRIPT old_kernel_test.py
  LABELS system long
  TIMEOUT 2400
  NEEDS cairn cairn-master cairn-chunkserver)
# Unchanged data costs no messages.
cairn_script_test(
  NAME quiet_test
  SCRIPT quiet_test.py
  LABELS system
  TIMEOUT 200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME quiet_long_test
  SCRIPT quiet_test.py
  ARGS a_tree_of_two_hundred_thousand_files
  LABELS system long
  TIMEOUT 3600
  NEEDS cairn cairn-master cairn-chunkserver)
# Random work on two and three mounts, also with failovers and while mounts are stopped and killed: the history of each
# object must be linearizable. By hand: coherence_random_test.py TEST --seed N --seconds N.
cairn_script_test(NAME linearizability_test SCRIPT linearizability_test.py LABELS unit TIMEOUT 60)
cairn_script_test(
  NAME coherence_random_test
  SCRIPT coherence_random_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME coherence_random_long_test
  SCRIPT coherence_random_test.py
  ARGS --seconds 120 three_mounts two_mounts_with_what_linux_6_1_has leaders_are_killed mounts_are_killed
       a_mount_is_stopped_for_a_minute
  LABELS system long
  TIMEOUT 1200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME real_tools_test
  SCRIPT real_tools_test.py
  LABELS system
  TIMEOUT 1800
  NEEDS cairn cairn-master cairn-chunkserver)
# 100,000 sequential changes of names, each synced to the log before the next one. Takes minutes, mostly waiting.
cairn_script_test(
  NAME real_tools_long_test
  SCRIPT real_tools_test.py
  ARGS a_directory_of_fifty_thousand_entries
  LABELS system long
  TIMEOUT 1200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME install_test
  SCRIPT install_test.py
  LABELS system
  TIMEOUT 120
  NEEDS cairn cairn-master cairn-chunkserver)
# Follows the manual on seven hosts with systemd and a fresh Debian 12. The system is created once per build directory,
# from apt's mirror, which takes a minute or more.
cairn_script_test(
  NAME manual_test
  SCRIPT manual_test.py
  LABELS system
  TIMEOUT 900
  NEEDS cairn cairn-master cairn-chunkserver)
# Builds earlier releases from the repository's history, once per build directory.
cairn_script_test(
  NAME upgrade_test
  SCRIPT upgrade_test.py
  LABELS system long
  TIMEOUT 4000
  NEEDS cairn cairn-master cairn-chunkserver failing_disk)
cairn_script_test(
  NAME monitoring_test
  SCRIPT monitoring_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME join_test
  SCRIPT join_test.py
  LABELS system
  TIMEOUT 400
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME small_cluster_test
  SCRIPT small_cluster_test.py
  LABELS system
  TIMEOUT 900
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME packages_test
  SCRIPT packages_test.py
  LABELS system
  TIMEOUT 600
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME manual_long_test
  SCRIPT manual_test.py
  ARGS --long
  LABELS system long
  TIMEOUT 1200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME full_disk_test
  SCRIPT full_disk_test.py
  LABELS system
  TIMEOUT 240
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME metadata_backup_test
  SCRIPT metadata_backup_test.py
  LABELS system
  TIMEOUT 480
  NEEDS cairn cairn-master cairn-chunkserver)
# Files that share chunks: copy_file_range and `cairn clone`.
cairn_script_test(
  NAME file_clones_test
  SCRIPT clone_test.py
  LABELS system
  TIMEOUT 200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME sharing_system_test
  SCRIPT sharing_test.py
  LABELS system
  TIMEOUT 120
  NEEDS cairn cairn-master cairn-chunkserver)
# ACLs, set-id bits, capabilities and namespaces of extended attributes behave as on a local ext4.
cairn_script_test(
  NAME permissions_test
  SCRIPT permissions_test.py
  LABELS system
  TIMEOUT 120
  NEEDS cairn cairn-master cairn-chunkserver)
# fallocate, SEEK_DATA, SEEK_HOLE, and invalid or extreme arguments behave as in a local directory.
cairn_script_test(
  NAME file_ranges_test
  SCRIPT file_ranges_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
# Files without a name, access times, subdirectory mounts, users' mounts, limits, and edge cases.
cairn_script_test(
  NAME file_api_test
  SCRIPT file_api_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME directories_test
  SCRIPT directories_test.py
  LABELS system
  TIMEOUT 240
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME directories_long_test
  SCRIPT directories_test.py
  ARGS those_of_a_hundred_thousand_entries_too
  LABELS system long
  TIMEOUT 1200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME file_calls_test
  SCRIPT file_calls_test.py
  LABELS system
  TIMEOUT 120
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME mount_calls_test
  SCRIPT mount_calls_test.py
  LABELS system
  TIMEOUT 120
  NEEDS cairn cairn-master cairn-chunkserver)
# Random calls are compared with a model in memory, on one mount and two, with faults and crashes. By hand:
# file_random_test.py TEST --seed N --seeds N.
cairn_script_test(
  NAME file_random_test
  SCRIPT file_random_test.py
  LABELS system
  TIMEOUT 200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME file_random_long_test
  SCRIPT file_random_test.py
  ARGS --seconds 300
  LABELS system long
  TIMEOUT 3600
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME programs_test
  SCRIPT programs_test.py
  LABELS system
  TIMEOUT 200
  NEEDS cairn cairn-master cairn-chunkserver)
# podman stores images, containers and a volume on a mount.
cairn_script_test(
  NAME containers_test
  SCRIPT containers_test.py
  LABELS system
  TIMEOUT 200
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME programs_long_test
  SCRIPT programs_test.py
  ARGS slow_programs
  LABELS system long
  TIMEOUT 900
  NEEDS cairn cairn-master cairn-chunkserver)
# Sparse images and restored databases: more chunks than fit into one message, and few requests.
cairn_script_test(
  NAME large_files_test
  SCRIPT large_files_test.py
  LABELS system
  TIMEOUT 240
  NEEDS cairn cairn-master cairn-chunkserver)
# File locks behave the same on one mount, on two, and on a local directory.
cairn_script_test(
  NAME file_locks_test
  SCRIPT locks_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME file_locks_failover_test
  SCRIPT locks_test.py
  ARGS --masters 3
  LABELS system
  TIMEOUT 120
  NEEDS cairn cairn-master cairn-chunkserver)
# MariaDB, Redis and PostgreSQL on a mount lose no acknowledged data.
cairn_script_test(
  NAME databases_test
  SCRIPT databases_test.py
  LABELS system
  TIMEOUT 150
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME databases_long_test
  SCRIPT databases_test.py
  ARGS power_fails_under_mariadb_and_redis another_machine_takes_mariadb_over postgresql_survives
  LABELS system long
  TIMEOUT 1200
  NEEDS cairn cairn-master cairn-chunkserver)

# Trash, snapshots and quotas (tree_tools.py).
cairn_script_test(
  NAME trash_system_test
  SCRIPT trash_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME snapshot_system_test
  SCRIPT snapshot_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME snapshot_long_test
  SCRIPT snapshot_test.py
  ARGS a_stopped_mount_delays_a_snapshot_until_its_session_ends
  LABELS system long
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME snapshot_programs_test
  SCRIPT snapshot_programs_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME snapshot_programs_long_test
  SCRIPT snapshot_programs_test.py
  ARGS postgresql_starts_from_a_snapshot
  LABELS system long
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME quota_system_test
  SCRIPT quota_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(
  NAME trees_system_test
  SCRIPT trees_test.py
  LABELS system
  TIMEOUT 300
  NEEDS cairn cairn-master cairn-chunkserver)

# Disks that fail temporarily, lose power or are missing. The failing one is a filesystem of the test itself, used by a
# loop device.
add_executable(failing_disk failing_disk.cc)
set_target_properties(failing_disk PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
target_link_libraries(failing_disk PRIVATE fuse3::static cairn_warnings)
cairn_script_test(
  NAME disk_kinds_test
  SCRIPT disk_kinds_test.py
  LABELS system
  TIMEOUT 240
  NEEDS cairn cairn-master cairn-chunkserver failing_disk)
cairn_script_test(
  NAME disks_test
  SCRIPT disks_test.py
  LABELS system
  TIMEOUT 120
  NEEDS cairn cairn-master cairn-chunkserver failing_disk)
