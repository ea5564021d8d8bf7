# Tests with real processes and mounts. Several run at the same time, and beside a compiler.
#
# A test of the tier quick may use only the tools of `deploy/install-deps.sh --build --run --quick`.

# A script that runs the three programs. NAME is the name of the script, or X_VARIANT_test for another run of X_test.py.
# For the other arguments, see cairn_script_test().
function(cairn_system_test NAME SCRIPT)
  cairn_script_test(NAME ${NAME} SCRIPT ${SCRIPT} ${ARGN} LABELS system NEEDS cairn cairn-master cairn-chunkserver)
endfunction()

# It exists only if gRPC is installed.
if(TARGET cairn-csi)
  set(csi_program cairn-csi)
endif()

# A test program, not installed: an in-memory file system with the real FUSE side.
cairn_test_program(memory_mount SOURCES memory_mount.cc DEPS cairn::mount cairn::memory_file_system)

# Also a test program: damages a metadata dump.
cairn_test_program(damage_dump SOURCES damage_dump.cc DEPS cairn::master_namespace cairn::dump)

cairn_test(fuse_memory_test
  SOURCES
    fuse_end_test.cc
    fuse_hang_test.cc
    fuse_listing_test.cc
    fuse_memory_test.cc
    fuse_recall_test.cc
    mount_fixture.cc
  DEPS cairn::mount
  LABELS system ci
  NEEDS memory_mount)
cairn_long_test(fuse_memory_long_test PROGRAM fuse_memory_test SOURCE fuse_recall_test.cc LABELS system NEEDS memory_mount)

# Linux must follow the same rules as its model.
cairn_test(linux_rules_test
  SOURCES
    ../sim/kernel_rules_test.cc
    ../support/kernel_rules/fixture.cc
    linux_kernel.cc
  LABELS system ci)

# These use a complete local cluster of real processes (local_cluster.py): bad input, access control, faults, real
# tools, and a short run under the sanitizers.
cairn_system_test(bad_input_test bad_input_test.py LABELS ci)
cairn_system_test(local_test local_test.py LABELS ci)
cairn_system_test(local_long_test local_test.py LABELS long ARGS a_hung_master_ends_the_wait_after_a_minute)
cairn_system_test(upkeep_test upkeep_test.py LABELS ci NEEDS failing_disk)
cairn_system_test(upkeep_long_test upkeep_test.py LABELS long ARGS for_long NEEDS failing_disk)
cairn_system_test(tls_test tls_test.py LABELS quick NEEDS wrong_clock)
cairn_system_test(image_test image_test.py LABELS ci NEEDS ${csi_program} READS .dockerignore deploy)
cairn_system_test(image_long_test image_test.py LABELS long ARGS --compiled READS .dockerignore deploy)
cairn_script_test(NAME debian_archive_test SCRIPT debian_archive_test.py LABELS ci system READS deploy/install-deps.sh deploy/portable)
cairn_system_test(export_test export_test.py LABELS ci)
cairn_system_test(sanitizer_test sanitizer_test.py LABELS ci asan)
cairn_system_test(fsck_test fsck_test.py LABELS ci NEEDS damage_dump)
cairn_system_test(mount_memory_test mount_memory_test.py LABELS ci)
cairn_system_test(dead_mount_test dead_mount_test.py LABELS ci)
# The cache on a mount's local disk, `cairn warm`, and the number of I/O threads.
cairn_system_test(near_reads_test near_reads_test.py LABELS ci)
cairn_system_test(disk_cache_test disk_cache_test.py LABELS ci)
cairn_system_test(disk_cache_long_test disk_cache_test.py LABELS long
  ARGS older_metadata_does_not_bring_back_cached_data)
# The process of a mount is replaced.
add_library(faulty_process MODULE faulty_process.cc)
set_target_properties(faulty_process PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
target_link_libraries(faulty_process PRIVATE cairn_warnings)
cairn_system_test(restart_test restart_test.py LABELS quick NEEDS faulty_process)
cairn_system_test(restart_ci_test restart_test.py LABELS ci
  ARGS large_sequential_reads_continue quotas_and_snapshots_stay_exact)
cairn_system_test(restart_limits_test restart_test.py LABELS ci
  ARGS a_full_cluster_loses_nothing_silently a_mount_fits_into_its_memory_limit_and_survives_a_neighbor_that_does_not)
cairn_system_test(parallel_writes_test parallel_writes_test.py LABELS ci)
cairn_system_test(parallel_writes_long_test parallel_writes_test.py LABELS long ARGS five_hundred_restarts)
cairn_system_test(hard_test hard_test.py LABELS ci)
cairn_system_test(sync_test sync_test.py LABELS ci)
cairn_system_test(sync_long_test sync_test.py LABELS long ARGS two_hundred_kills a_held_mount_without_a_process_releases_syncfs)
cairn_system_test(hold_test hold_test.py LABELS ci)
cairn_system_test(restart_programs_test restart_programs_test.py LABELS ci
  ARGS the_process_is_killed the_mount_is_remounted READS deploy/examples)
cairn_system_test(restart_programs_long_test restart_programs_test.py LABELS long
  ARGS --seconds 120 READS deploy/examples)
cairn_system_test(local_names_test local_names_test.py LABELS ci)
cairn_system_test(jobs_test jobs_test.py LABELS ci)
cairn_system_test(faults_test faults_test.py LABELS quick)
cairn_system_test(faults_ci_test faults_test.py LABELS ci
  ARGS small_files_do_not_need_one_of_four a_flipped_byte_that_nobody_reads_is_found_and_repaired
       a_server_that_is_gone_for_good_is_removed)
# Mostly waits for elections.
cairn_system_test(group_test group_test.py LABELS ci)
cairn_system_test(group_long_test group_test.py LABELS long
  ARGS a_master_that_was_away_gets_a_checkpoint a_master_with_a_full_disk_misses_many_changes)
cairn_system_test(self_start_test self_start_test.py LABELS ci)
cairn_system_test(output_test output_test.py LABELS ci)
cairn_system_test(group_cut_off_test group_cut_off_test.py LABELS ci)
cairn_system_test(group_cut_off_long_test group_cut_off_test.py LABELS long ARGS --rounds 4)
cairn_system_test(status_test status_test.py LABELS ci)
cairn_system_test(ok_to_stop_test ok_to_stop_test.py LABELS ci)
cairn_system_test(mtu_test mtu_test.py LABELS ci)
# Two failovers, a mount that knows only one master, and a replaced master. By hand: failover_test.py --rounds 50.
cairn_system_test(failover_test failover_test.py LABELS quick)
cairn_system_test(failover_long_test failover_test.py LABELS long ARGS --rounds 10)
# Two and three mounts: each sees the others' changes immediately, even with an older kernel's features.
cairn_system_test(coherence_test coherence_test.py LABELS quick ARGS each_kind_of_change_is_seen_at_once)
cairn_system_test(coherence_long_test coherence_test.py LABELS long ARGS likewise_in_all_scenes likewise_with_what_linux_6_1_has)
cairn_system_test(contended_writes_test contended_writes_test.py LABELS quick)
cairn_system_test(contended_names_test contended_names_test.py LABELS ci)
cairn_system_test(contended_names_long_test contended_names_test.py LABELS long
  ARGS what_is_replaced_1500_times_can_be_opened)
cairn_system_test(storm_test storm_test.py LABELS ci)
cairn_system_test(storm_long_test storm_test.py LABELS long ARGS --seconds 600)
cairn_system_test(endurance_test endurance_test.py LABELS long READS deploy/examples)
cairn_system_test(outage_test outage_test.py LABELS ci)
cairn_system_test(outage_long_test outage_test.py LABELS long ARGS --long)
# git, make, rsync, tail and mail on two mounts at the same time; appends, removed open files, and ends that must write
# all data.
cairn_system_test(apps_test apps_test.py LABELS ci)
# Several mounts on Debian 12's own kernel, in a virtual machine.
cairn_system_test(old_kernel_test old_kernel_test.py LABELS long NEEDS linux_rules_test faulty_process)
cairn_system_test(old_kernel_sync_test old_kernel_test.py LABELS long ARGS --linux 6.12 --only-sync)
# The recipe for LUKS, and a boot with disks that are unlocked late, in a virtual machine.
cairn_system_test(encrypted_disks_test encrypted_disks_test.py LABELS long READS deploy docs/encrypted-disks.md)
# What older kernels lack is hidden from the programs.
add_library(older_kernel MODULE older_kernel.cc)
set_target_properties(older_kernel PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
target_link_libraries(older_kernel PRIVATE cairn_warnings)
cairn_system_test(kernel_differences_test kernel_differences_test.py LABELS ci NEEDS older_kernel)
# Unchanged data costs no messages.
cairn_system_test(quiet_test quiet_test.py LABELS ci)
cairn_system_test(quiet_long_test quiet_test.py LABELS long ARGS a_tree_of_two_hundred_thousand_files)
# Random work on two and three mounts, also with failovers and while mounts are stopped and killed: the history of each
# object must be linearizable. By hand: coherence_random_test.py TEST --seed N --seconds N.
cairn_script_test(NAME linearizability_test SCRIPT linearizability_test.py)
cairn_script_test(NAME one_file_oracle_test SCRIPT one_file_oracle_test.py)
cairn_system_test(coherence_random_test coherence_random_test.py LABELS ci)
cairn_system_test(coherence_random_long_test coherence_random_test.py LABELS long
  ARGS --seconds 120 three_mounts two_mounts_with_what_linux_6_1_has leaders_are_killed mounts_are_killed
       processes_of_mounts_are_replaced all_calls_meet_on_one_file a_mount_is_stopped_for_a_minute)
cairn_system_test(real_tools_test real_tools_test.py LABELS ci)
# The full sizes, and 100,000 sequential changes of names, each synced to the log before the next one.
cairn_system_test(real_tools_long_test real_tools_test.py LABELS long
  ARGS a_directory_of_fifty_thousand_entries an_archive_of_ten_thousand_files_unpacks_equal
       copying_tools_agree_on_more_files sqlite_commits_a_thousand_times fio_verifies_larger_files
       a_file_of_four_gib_keeps_every_byte)
cairn_system_test(install_test install_test.py LABELS ci READS deploy docs)
# Follows the manual on seven hosts with systemd and a fresh Debian 12. The system is created once per month,
# from apt's mirror, which takes a minute or more.
cairn_system_test(manual_test manual_test.py LABELS ci READS deploy docs)
# Builds earlier releases from the repository's history, once per month.
cairn_system_test(upgrade_test upgrade_test.py LABELS long NEEDS failing_disk)
cairn_system_test(monitoring_test monitoring_test.py LABELS ci READS deploy/monitoring tests/system/alert_cases.yml)
cairn_script_test(NAME hosts_test SCRIPT hosts_test.py LABELS ci system)
cairn_system_test(join_test join_test.py LABELS ci READS deploy docs)
cairn_system_test(year_test year_test.py LABELS ci TIMEOUT 2400 READS deploy docs)
cairn_system_test(versions_test versions_test.py LABELS ci)
cairn_system_test(small_cluster_test small_cluster_test.py LABELS long READS deploy docs)
cairn_system_test(packages_test packages_test.py LABELS ci READS deploy)
cairn_system_test(packages_long_test packages_test.py LABELS long ARGS --long READS deploy)
# These create the systems that the other tests with hosts wait for, so they start first.
set_tests_properties(manual_test packages_test PROPERTIES COST 1000)
set_tests_properties(hosts_test image_test join_test manual_test packages_test small_cluster_test PROPERTIES TIMEOUT 2400)
# The portable release: with an old glibc, on Debian 11, on other kernels, and on arm64, for which it is compiled first.
cairn_system_test(release_test release_test.py LABELS ci TIMEOUT 2400 READS deploy docs)
cairn_system_test(release_long_test release_test.py LABELS long ARGS --long READS deploy docs)
cairn_system_test(release_kernels_test release_kernels_test.py LABELS long ARGS 5.10 6.1 6.12 READS deploy)
cairn_system_test(release_kernels_arm64_test release_kernels_test.py LABELS long ARGS arm64 READS deploy)
cairn_system_test(quickstart_test quickstart_test.py LABELS long READS README.md deploy)
cairn_system_test(ansible_test ansible_test.py LABELS long READS deploy docs)
cairn_system_test(recipes_test recipes_test.py LABELS ci READS docs)
cairn_system_test(manual_long_test manual_test.py LABELS long ARGS --long READS deploy docs)
cairn_system_test(full_disk_test full_disk_test.py LABELS ci)
cairn_system_test(compression_test compression_test.py LABELS ci)
cairn_system_test(locked_snapshots_test locked_snapshots_test.py LABELS ci)
cairn_system_test(btrfs_test btrfs_test.py LABELS ci)
cairn_system_test(full_disk_long_test full_disk_test.py LABELS long
  ARGS removed_small_files_give_their_room_back_on_larger_disks)
cairn_system_test(metadata_backup_test metadata_backup_test.py LABELS ci)
cairn_system_test(metadata_backup_long_test metadata_backup_test.py LABELS long
  ARGS a_large_cluster_is_rescued_from_a_dump_and_the_log mounts_live_through_five_recoveries)
# Files that share chunks: copy_file_range and `cairn clone`.
cairn_system_test(clone_test clone_test.py LABELS ci)
cairn_system_test(sharing_test sharing_test.py LABELS ci)
# ACLs, set-id bits, capabilities and namespaces of extended attributes behave as on a local ext4.
cairn_system_test(permissions_test permissions_test.py LABELS ci)
# fallocate, SEEK_DATA, SEEK_HOLE, and invalid or extreme arguments behave as in a local directory.
cairn_system_test(file_ranges_test file_ranges_test.py LABELS ci)
# Files without a name, access times, subdirectory mounts, users' mounts, limits, and edge cases.
cairn_system_test(file_api_test file_api_test.py LABELS ci NEEDS wrong_clock)
cairn_system_test(file_api_long_test file_api_test.py LABELS long ARGS times_follow_each_other_for_longer)
cairn_system_test(directories_test directories_test.py LABELS ci)
cairn_system_test(directories_long_test directories_test.py LABELS long ARGS those_of_a_hundred_thousand_entries_too)
cairn_system_test(file_calls_test file_calls_test.py LABELS quick)
cairn_system_test(mount_calls_test mount_calls_test.py LABELS ci)
cairn_system_test(submounts_test submounts_test.py LABELS ci)
cairn_system_test(host_names_test host_names_test.py LABELS ci)
# Random calls are compared with a model in memory, on one mount and two, with faults and crashes. By hand:
# file_random_test.py TEST --seed N --seeds N.
cairn_system_test(file_random_test file_random_test.py LABELS quick
  ARGS on_one_mount on_two_mounts_by_turns after_the_mount_was_killed after_one_of_two_mounts_was_killed)
cairn_system_test(file_random_ci_test file_random_test.py LABELS ci
  ARGS on_two_mounts_with_what_linux_6_1_has while_servers_die)
cairn_system_test(file_random_long_test file_random_test.py LABELS long ARGS --seconds 300)
cairn_system_test(programs_test programs_test.py LABELS ci)
# podman stores images, containers and a volume on a mount.
cairn_system_test(containers_test containers_test.py LABELS ci)
cairn_system_test(programs_long_test programs_test.py LABELS long ARGS slow_programs)
# Sparse images and restored databases: more chunks than fit into one message, and few requests.
cairn_system_test(large_files_test large_files_test.py LABELS ci)
# File locks behave the same on one mount, on two, and on a local directory.
cairn_system_test(locks_test locks_test.py LABELS quick)
cairn_system_test(locks_failover_test locks_test.py LABELS ci ARGS --masters 3)
# MariaDB, Redis and PostgreSQL on a mount lose no acknowledged data.
cairn_system_test(databases_test databases_test.py LABELS ci READS deploy/examples)
cairn_system_test(databases_long_test databases_test.py LABELS long
  ARGS power_fails_under_mariadb_and_redis another_machine_takes_mariadb_over postgresql_survives READS deploy/examples)

# Trash, snapshots and quotas (tree_tools.py).
cairn_system_test(command_callers_test command_callers_test.py LABELS ci)
cairn_system_test(trash_test trash_test.py LABELS ci)
cairn_system_test(snapshot_test snapshot_test.py LABELS quick)
cairn_system_test(snapshot_ci_test snapshot_test.py LABELS ci
  ARGS a_rollback_is_not_alone a_rollback_keeps_the_settings_below a_schedule_survives_a_failover
       the_list_leads_to_the_snapshots_above)
cairn_system_test(snapshot_long_test snapshot_test.py LABELS long
  ARGS a_stopped_mount_delays_a_snapshot_until_its_session_ends)
cairn_system_test(snapshot_backup_test snapshot_backup_test.py LABELS ci READS docs)
cairn_system_test(snapshot_backup_long_test snapshot_backup_test.py LABELS long
  ARGS samba_shows_previous_versions READS docs)
cairn_system_test(mirror_test mirror_test.py LABELS ci READS docs/mirror.md docs/streams.md tests/fuzz/corpus/stream)
cairn_system_test(mirror_programs_test mirror_programs_test.py LABELS long READS deploy/examples)
cairn_system_test(mirror_pipes_test mirror_pipes_test.py LABELS ci)
cairn_system_test(snapshot_programs_test snapshot_programs_test.py LABELS long READS deploy/examples)
cairn_system_test(snapshot_programs_long_test snapshot_programs_test.py LABELS long
  ARGS postgresql_starts_from_a_snapshot READS deploy/examples)
cairn_system_test(survival_test survival_test.py LABELS ci)
cairn_system_test(cold_data_test cold_data_test.py LABELS ci)
cairn_system_test(cold_data_long_test cold_data_test.py LABELS long
  ARGS an_older_export_finds_the_parts servers_that_the_export_does_not_know_bring_their_parts_late with_two_gigabytes)
cairn_system_test(claims_test claims_test.py LABELS ci)
cairn_system_test(quota_test quota_test.py LABELS ci)
cairn_system_test(rates_test rates_test.py LABELS ci)
cairn_system_test(watch_test watch_test.py LABELS ci)
cairn_system_test(inotify_test inotify_test.py LABELS ci)
cairn_system_test(trees_test trees_test.py LABELS ci READS docs)

# Disks that fail temporarily, lose power or are missing. The failing one is a filesystem of the test itself, used by a
# loop device.
cairn_test_program(failing_disk SOURCES failing_disk.cc DEPS fuse3::static)
cairn_system_test(disk_kinds_test disk_kinds_test.py LABELS ci NEEDS failing_disk)
cairn_system_test(disks_test disks_test.py LABELS ci NEEDS failing_disk)

# cairn top, trace, doctor and dashboard name problems that the tests cause (workloads.py, browser.py).
add_library(wrong_clock MODULE wrong_clock.cc)
set_target_properties(wrong_clock PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
target_link_libraries(wrong_clock PRIVATE cairn_warnings)
cairn_system_test(top_test top_test.py LABELS ci)
cairn_system_test(trace_test trace_test.py LABELS ci)
cairn_system_test(doctor_test doctor_test.py LABELS ci NEEDS failing_disk wrong_clock)
cairn_system_test(dashboard_test dashboard_test.py LABELS ci)

# The driver for Kubernetes, through a gRPC client. Without gRPC, the test fails and names the packages.
cairn_script_test(NAME csi_test SCRIPT csi_test.py LABELS system ci
  NEEDS cairn cairn-master cairn-chunkserver ${csi_program} READS deploy/install-deps.sh)
cairn_system_test(csi_node_test csi_node_test.py LABELS ci NEEDS ${csi_program})
cairn_system_test(csi_node_long_test csi_node_test.py LABELS long
  ARGS a_running_plugin_looks_again a_covered_bind_causes_a_warning NEEDS ${csi_program})
