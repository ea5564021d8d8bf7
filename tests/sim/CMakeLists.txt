# The simulated cluster.
cairn_library(random_workload
  SOURCES
    border_crossings.cc
    change_follower.cc
    clone_user.cc
    cold_user.cc
    damaged_block.cc
    faults/cluster_faults.cc
    faults/group_faults.cc
    faults/healing.cc
    faults/late_return.cc
    faults/master_states.cc
    faults/old_server_disk.cc
    faults/outages.cc
    faults/passing_trouble.cc
    faults/table_damage.cc
    file_model.cc
    footprint_check.cc
    gaps.cc
    hidden_names.cc
    kernel_choices.cc
    kernel_content.cc
    kernel_events.cc
    kernel_history.cc
    kernel_locks.cc
    kernel_names.cc
    kernel_ops.cc
    kernel_outages.cc
    kernel_overlaps.cc
    kernel_reads.cc
    kernel_run.cc
    kernel_stores.cc
    lock_history.cc
    loss_witness.cc
    lost_names.cc
    progress_check.cc
    server_image.cc
    submount_user.cc
    tree_model.cc
    tree_run.cc
    tree_writer.cc
    volume_model.cc
    workload_check.cc
    workload_copy.cc
    workload_names.cc
    workload_ops.cc
    workload_run.cc
  DEPS cairn::client cairn::listed_tree cairn::master_check cairn::sim_cluster cairn::sim_kernel)

cairn_test(sim_test
  SOURCES
    access_times_test.cc
    alternating_writers_test.cc
    change_readers_test.cc
    claims_test.cc
    clone_test.cc
    coded_conversion_test.cc
    coded_disks_test.cc
    coded_files_test.cc
    coded_repair_test.cc
    coded_space_test.cc
    compressed_cluster_test.cc
    crowded_directory_test.cc
    damaged_tables_test.cc
    data_sync_test.cc
    dead_writer_test.cc
    durable_close_test.cc
    end_to_end_test.cc
    exports_test.cc
    fast_network_test.cc
    freed_space_test.cc
    full_cluster_test.cc
    hard_mount_test.cc
    host_names_test.cc
    hung_disk_test.cc
    judges_test.cc
    kernel_late_test.cc
    kernel_mapped_test.cc
    kernel_model_test.cc
    kernel_names_test.cc
    kernel_renames_test.cc
    kernel_rules_test.cc
    kernel_signals_test.cc
    kernel_test.cc
    kernel_waits_test.cc
    known_size_test.cc
    locked_snapshots_test.cc
    locks_test.cc
    long_silence_test.cc
    longest_lists_test.cc
    losses_test.cc
    lost_segments_test.cc
    lost_replicas_test.cc
    lost_session_test.cc
    many_chunks_test.cc
    near_reads_test.cc
    old_disk_test.cc
    one_open_file_test.cc
    open_files_test.cc
    overload_test.cc
    own_changes_test.cc
    paused_commits_test.cc
    read_ahead_test.cc
    repair_test.cc
    replays_test.cc
    reserved_test.cc
    restart_test.cc
    returned_server_test.cc
    shared_files_test.cc
    sharing_test.cc
    shortage_test.cc
    silent_mount_test.cc
    sim_coherence_test.cc
    sleep_test.cc
    slow_link_test.cc
    snapshot_scope_test.cc
    starvation_test.cc
    terms_test.cc
    times_test.cc
    trees_test.cc
    trim_test.cc
    truncation_test.cc
    uneven_overload_test.cc
    unreachable_test.cc
    unsaid_test.cc
    unsent_test.cc
    upkeep_test.cc
    volumes_test.cc
    waiting_writers_test.cc
    without_space_test.cc
    ../support/kernel_rules/fixture.cc
  DEPS cairn::sim_cluster cairn::sim_kernel cairn::random_workload
  LABELS sim)
foreach(subject IN ITEMS freed_space locks long_silence upkeep)
  cairn_long_test(sim_${subject}_long_test PROGRAM sim_test SOURCE ${subject}_test.cc)
endforeach()

add_subdirectory(mirror)
add_subdirectory(rates)
add_subdirectory(recovery)
add_subdirectory(rules)
add_subdirectory(silence)
add_subdirectory(survival)
cairn_library(fill_sim SOURCES fill_run.cc DEPS cairn::random_workload)
cairn_cold_library(fill_sim)
cairn_test_program(cairn_sim SOURCES sim_main.cc
  DEPS cairn::fill_sim cairn::mirror_sim cairn::random_workload cairn::recovery_sim cairn::rules_sim cairn::silence_sim
       cairn::survival_sim cairn::allocator CLI11::CLI11)
cairn_seeds_test(sim_seeds PROGRAM cairn_sim SEED 1 COUNT 60 LONG 240 ARGS --masters 1)
# With copies between files.
cairn_seeds_test(sim_copies PROGRAM cairn_sim SEED 3001 COUNT 20 LONG 20 ARGS --copies)
# With one, three and five masters.
cairn_seeds_test(sim_masters_seeds PROGRAM cairn_sim SEED 1001 COUNT 12 LONG 188)
# Only trouble that passes.
cairn_seeds_test(sim_trouble_seeds PROGRAM cairn_sim SEED 1 COUNT 30 LONG 100 ARGS --masters 1 --faults shortage,hang,firewall,rough)
# Only damaged tables.
cairn_seeds_test(sim_tables_seeds PROGRAM cairn_sim SEED 1 COUNT 20 ARGS --faults tables)
# Mounts change names locally.
cairn_seeds_test(sim_names_seeds PROGRAM cairn_sim SEED 5001 COUNT 21 LONG 129 ARGS --names)
# Snapshots, clones, trash and quotas.
cairn_seeds_test(sim_trees_seeds PROGRAM cairn_sim SEED 201 COUNT 6 LONG 94 ARGS --trees)
# Exports, claims and quotas change while mounts write.
cairn_seeds_test(sim_rules_seeds PROGRAM cairn_sim SEED 1 COUNT 120 LONG 300 ARGS --trees --rules --masters 1)
cairn_seeds_test(sim_rules_masters_seeds PROGRAM cairn_sim SEED 1001 COUNT 10 LONG 100 VARIANT ARGS --trees --rules --masters 3 --strict)
# A mount asks for a directory just when its export begins to map root.
cairn_seeds_test(sim_rules_new_user_seed PROGRAM cairn_sim SEED 3104370 COUNT 1 ARGS --trees --rules --strict)
# Lists of changes: a reader follows the tree; and the whole list is compared with the tree after all kinds of faults.
cairn_seeds_test(sim_changes_trees_seeds PROGRAM cairn_sim SEED 1 COUNT 4 LONG 30 VARIANT ARGS --trees --changes)
cairn_seeds_test(sim_changes_seeds PROGRAM cairn_sim SEED 1 COUNT 6 LONG 64 ARGS --names --changes)
cairn_seeds_test(sim_changes_restarts_seeds PROGRAM cairn_sim SEED 1 COUNT 4 LONG 30 VARIANT ARGS --kernel --restarts --inotify)
cairn_seeds_test(sim_inotify_seeds PROGRAM cairn_sim SEED 1 COUNT 8 LONG 60 ARGS --kernel --sync-names --inotify)
# Two clusters and a mirror.
cairn_seeds_test(sim_mirror_seeds PROGRAM cairn_sim SEED 1 COUNT 6 LONG 94 ARGS --mirror)
# A mirror without faults.
cairn_seeds_test(sim_mirror_calm_seeds PROGRAM cairn_sim SEED 1001 COUNT 6 LONG 44 VARIANT ARGS --mirror --faults none)
# The losses that the data survives, and the stops that the masters allow.
cairn_seeds_test(sim_survival_seeds PROGRAM cairn_sim SEED 1 COUNT 36 ARGS --survival)
# A survivor of a version bump loses its disk while another server joins.
cairn_seeds_test(sim_lost_survivor_seed PROGRAM cairn_sim SEED 57400884 COUNT 1 ARGS --survival)
cairn_seeds_test(sim_survival_same_seed_same_trace PROGRAM cairn_sim SEED 1000 COUNT 2 ARGS --survival --twice)
# An operator acts on the status, on df, and on the answers to stops, maintenances and drains.
cairn_seeds_test(sim_operator_seeds PROGRAM cairn_sim SEED 1 COUNT 41 LONG 300 ARGS --survival --operator)
# A stop would leave too few chunkservers for the min_copies of one directory.
cairn_seeds_test(sim_operator_other_minimum_seed PROGRAM cairn_sim SEED 127 COUNT 1 ARGS --survival --operator)
# Drains or maintenances leave too few chunkservers for writers.
cairn_seeds_test(sim_operator_few_takers_seed PROGRAM cairn_sim SEED 55 COUNT 1 ARGS --survival --operator)
# The only copy of an open chunk is on a chunkserver that is drained.
cairn_seeds_test(sim_operator_open_chunk_seed PROGRAM cairn_sim SEED 53 COUNT 1 ARGS --survival --operator)
# Recoveries of the metadata, with disks that return late.
cairn_seeds_test(sim_recovery_seeds PROGRAM cairn_sim SEED 1 COUNT 60 LONG 300 ARGS --recovery)
# A lost file returns with a late replica.
cairn_seeds_test(sim_late_replica_seed PROGRAM cairn_sim SEED 65 COUNT 1 ARGS --recovery --strict)
# A running chunkserver has newer data at the acceptance.
cairn_seeds_test(sim_newer_data_seed PROGRAM cairn_sim SEED 44 COUNT 1 ARGS --recovery --strict)
# A replica is newer than its record.
cairn_seeds_test(sim_too_new_replica_seed PROGRAM cairn_sim SEED 252 COUNT 1 ARGS --recovery)
# The last backup is made while a writer's private copy has an id, but no record.
cairn_seeds_test(sim_copy_during_backup_seed PROGRAM cairn_sim SEED 9 COUNT 1 ARGS --recovery --strict)
# The dump has a snapshot that is being deleted. One of its chunks then grows, and is coded again.
cairn_seeds_test(sim_append_coded_again_seed PROGRAM cairn_sim SEED 914000059 COUNT 1 ARGS --recovery)
cairn_seeds_test(sim_recovery_same_seed_same_trace PROGRAM cairn_sim SEED 1000 COUNT 1 ARGS --recovery --strict --twice)
# Mounts with simulated kernels.
cairn_seeds_test(sim_kernel_seeds_a PROGRAM cairn_sim SEED 1 COUNT 100 LONG 100 ARGS --kernel --faults none)
cairn_seeds_test(sim_kernel_seeds_b PROGRAM cairn_sim SEED 1001 COUNT 40 LONG 60 ARGS --kernel)
cairn_seeds_test(sim_kernel_sync_names_seeds PROGRAM cairn_sim SEED 5001 COUNT 50 LONG 100 ARGS --kernel --sync-names)
# Their programs avoid the known gaps, and nothing is excused.
cairn_seeds_test(sim_strict_seeds PROGRAM cairn_sim SEED 2001 COUNT 48 ARGS --kernel --strict)
# The leader dies together with a mount, or while one is cut off or stopped.
cairn_seeds_test(sim_elections_seeds PROGRAM cairn_sim SEED 1 COUNT 30 LONG 200 ARGS --kernel --elections)
# Sessions are short, and the masters or their disks stall for longer.
cairn_seeds_test(sim_stalls_seeds PROGRAM cairn_sim SEED 21 COUNT 16 LONG 200 ARGS --kernel --stalls --strict)
# Their processes die at random messages, and are replaced.
cairn_seeds_test(sim_restarts_seeds PROGRAM cairn_sim SEED 1 COUNT 10 LONG 50 VARIANT ARGS --kernel --restarts --sync-names --faults none)
cairn_seeds_test(sim_restarts_names_seeds PROGRAM cairn_sim SEED 1001 COUNT 30 LONG 30 ARGS --kernel --restarts)
# They fall silent, and keep their sessions.
cairn_seeds_test(sim_silence_seeds PROGRAM cairn_sim SEED 1 COUNT 30 LONG 200 ARGS --silence)
# Programs fill a small cluster.
cairn_seeds_test(sim_fill_seeds PROGRAM cairn_sim SEED 1 COUNT 33 LONG 200 ARGS --fill)
# Hard mounts, with long outages of all masters or all chunkservers.
cairn_seeds_test(sim_hard_seeds PROGRAM cairn_sim SEED 1 COUNT 30 LONG 100 ARGS --kernel --hard)
cairn_seeds_test(sim_hard_restarts_seeds PROGRAM cairn_sim SEED 1001 COUNT 5 LONG 40 VARIANT ARGS --kernel --hard --restarts)
cairn_seeds_test(sim_kernel_same_seed_same_trace PROGRAM cairn_sim SEED 1000 COUNT 6 ARGS --kernel --twice)
cairn_seeds_test(sim_same_seed_same_trace PROGRAM cairn_sim SEED 1000 COUNT 6 ARGS --twice)
add_subdirectory(group)
