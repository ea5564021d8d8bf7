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
    hidden_names.cc
    kernel_choices.cc
    kernel_content.cc
    kernel_events.cc
    kernel_history.cc
    kernel_locks.cc
    kernel_names.cc
    kernel_ops.cc
    kernel_outages.cc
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
# After an upgrade, before 'cairn cluster finalize'.
cairn_seeds_test(sim_unfinalized_seeds PROGRAM cairn_sim SEED 7006 COUNT 20 ARGS --copies --unfinalized)
# With one, three and five masters.
cairn_seeds_test(sim_masters_seeds PROGRAM cairn_sim SEED 1001 COUNT 12 LONG 188)
# Only trouble that passes.
cairn_seeds_test(sim_trouble_seeds PROGRAM cairn_sim SEED 1 COUNT 30 LONG 100 ARGS --masters 1 --faults shortage,hang,firewall,rough)
# Only damaged tables.
cairn_seeds_test(sim_tables_seeds PROGRAM cairn_sim SEED 1 COUNT 20 ARGS --faults tables)
# A copy is finished while its previous version is being deleted.
cairn_seeds_test(sim_replaced_copy_seed PROGRAM cairn_sim SEED 49001684 COUNT 1)
# A survivor is marked as missing just before its version bump is logged.
cairn_seeds_test(sim_marked_survivor_seed PROGRAM cairn_sim SEED 74000394 COUNT 1)
# Mounts change names locally.
cairn_seeds_test(sim_names_seeds PROGRAM cairn_sim SEED 5001 COUNT 21 LONG 129 ARGS --names)
# The power fails while a change waits for the new leader.
cairn_seeds_test(sim_handed_over_name_seed PROGRAM cairn_sim SEED 50005583 COUNT 1 ARGS --names)
# Snapshots, clones, trash and quotas.
cairn_seeds_test(sim_trees_seeds PROGRAM cairn_sim SEED 201 COUNT 6 LONG 94 ARGS --trees)
# Exports, claims and quotas change while mounts write.
cairn_seeds_test(sim_rules_seeds PROGRAM cairn_sim SEED 1 COUNT 120 LONG 300 ARGS --trees --rules --masters 1)
cairn_seeds_test(sim_rules_masters_seeds PROGRAM cairn_sim SEED 1001 COUNT 10 LONG 100 VARIANT ARGS --trees --rules --masters 3)
# A move waits for a mount, while its repetition is refused by a new export.
cairn_seeds_test(sim_refused_move_seed PROGRAM cairn_sim SEED 91004405 COUNT 1 ARGS --trees --rules)
# A write lease is granted just after its file's directory has moved into another export.
cairn_seeds_test(sim_lease_after_move_seed PROGRAM cairn_sim SEED 91005008 COUNT 1 ARGS --trees --rules --unfinalized)
# A directory leaves a claim that is still recalling, for another claim of the same mount.
cairn_seeds_test(sim_move_between_claims_seed PROGRAM cairn_sim SEED 92040347 COUNT 1 ARGS --trees --rules)
# A file is created while its directory moves into a read-only export.
cairn_seeds_test(sim_create_during_move_seed PROGRAM cairn_sim SEED 92040532 COUNT 1 ARGS --trees --rules)
# A mount that has missed a new export extends a file with its old lease.
cairn_seeds_test(sim_late_append_seed PROGRAM cairn_sim SEED 68589470055 COUNT 1 ARGS --trees --rules)
# A mount writes to a new file whose creation the masters have refused.
cairn_seeds_test(sim_write_after_refusal_seed PROGRAM cairn_sim SEED 372 COUNT 1 ARGS --trees --rules)
# A file is created under rights that have changed before the reply leaves.
cairn_seeds_test(sim_create_before_export_seed PROGRAM cairn_sim SEED 91005008 COUNT 1 ARGS --trees --rules)
# A write lease is granted just after its export has become read-only.
cairn_seeds_test(sim_lease_after_export_seed PROGRAM cairn_sim SEED 91005499 COUNT 1 ARGS --trees --rules)
# A leader that was stopped is asked for the list of exports.
cairn_seeds_test(sim_exports_of_old_leader_seed PROGRAM cairn_sim SEED 92020022 COUNT 1 ARGS --trees --rules)
# A write waits through a silence, during which the first quota is set.
cairn_seeds_test(sim_write_before_quota_seed PROGRAM cairn_sim SEED 92020915 COUNT 1 ARGS --trees --rules)
# A directory moves into a claimed tree, and another mount claims its previous one at that moment.
cairn_seeds_test(sim_claim_after_move_seed PROGRAM cairn_sim SEED 92030603 COUNT 1 ARGS --trees --rules)
# Likewise, and an election delays the recalls of the move.
cairn_seeds_test(sim_claim_before_recall_seed PROGRAM cairn_sim SEED 6711110237 COUNT 1 ARGS --trees --rules)
# A mount reports the exclusive lease of a file in the trash to a new leader.
cairn_seeds_test(sim_lease_in_trash_seed PROGRAM cairn_sim SEED 91004966 COUNT 1 ARGS --trees --rules)
# A sync of the whole mount failed because of a closed file that had just been replaced.
cairn_seeds_test(sim_replaced_file_seed PROGRAM cairn_sim SEED 294 COUNT 1 ARGS --trees)
# Lists of changes: a reader follows the tree; and the whole list is compared with the tree after all kinds of faults.
cairn_seeds_test(sim_changes_trees_seeds PROGRAM cairn_sim SEED 1 COUNT 4 LONG 30 VARIANT ARGS --trees --changes)
cairn_seeds_test(sim_changes_seeds PROGRAM cairn_sim SEED 1 COUNT 6 LONG 64 ARGS --names --changes)
cairn_seeds_test(sim_changes_restarts_seeds PROGRAM cairn_sim SEED 1 COUNT 4 LONG 30 VARIANT ARGS --kernel --restarts --inotify)
cairn_seeds_test(sim_inotify_seeds PROGRAM cairn_sim SEED 1 COUNT 8 LONG 60 ARGS --kernel --sync-names --inotify)
# Two clusters and a mirror.
cairn_seeds_test(sim_mirror_seeds PROGRAM cairn_sim SEED 1 COUNT 6 LONG 94 ARGS --mirror)
# A chunk is open in a dump, and deleted before the import.
cairn_seeds_test(sim_open_in_dump_seed PROGRAM cairn_sim SEED 79000375 COUNT 1 ARGS --mirror)
# A mirror without faults.
cairn_seeds_test(sim_mirror_calm_seeds PROGRAM cairn_sim SEED 1001 COUNT 6 LONG 44 VARIANT ARGS --mirror --faults none)
# The losses that the data survives, and the stops that the masters allow.
cairn_seeds_test(sim_survival_seeds PROGRAM cairn_sim SEED 1 COUNT 36 ARGS --survival)
# Both disks of a chunk are away while its version bump is pending.
cairn_seeds_test(sim_return_during_bump_seed PROGRAM cairn_sim SEED 57000237 COUNT 1 ARGS --survival)
# The last replica of a stuck bump is unverified, so it is listed behind servers that are down.
cairn_seeds_test(sim_stuck_bump_seed PROGRAM cairn_sim SEED 57201354 COUNT 1 ARGS --survival)
# The only server that can join a chunk has lost its own replica with a disk.
cairn_seeds_test(sim_broken_joiner_seed PROGRAM cairn_sim SEED 57303587 COUNT 1 ARGS --survival)
# A survivor of a version bump loses its disk while another server joins.
cairn_seeds_test(sim_lost_survivor_seed PROGRAM cairn_sim SEED 57400884 COUNT 1 ARGS --survival)
# Two servers share a disk, and only one has reported since their machine rebooted.
cairn_seeds_test(sim_rebooted_disk_seed PROGRAM cairn_sim SEED 57400709 COUNT 1 ARGS --survival)
# A disk fails whose chunk is also on another disk of the server.
cairn_seeds_test(sim_duplicate_on_failed_disk_seed PROGRAM cairn_sim SEED 57404523 COUNT 1 ARGS --survival)
# Repair puts a part on the first of two chunkservers while their stop is being checked.
cairn_seeds_test(sim_repair_during_check_seed PROGRAM cairn_sim SEED 511090 COUNT 1 ARGS --survival)
cairn_seeds_test(sim_survival_same_seed_same_trace PROGRAM cairn_sim SEED 1000 COUNT 2 ARGS --survival --twice)
# An operator acts on the status, on df, and on the answers to stops, maintenances and drains.
cairn_seeds_test(sim_operator_seeds PROGRAM cairn_sim SEED 1 COUNT 40 LONG 300 ARGS --survival --operator)
# A stop would leave too few chunkservers for the min_copies of one directory.
cairn_seeds_test(sim_operator_other_minimum_seed PROGRAM cairn_sim SEED 127 COUNT 1 ARGS --survival --operator)
# A new file fails for lack of chunkservers, so the status must warn.
cairn_seeds_test(sim_operator_refused_writer_seed PROGRAM cairn_sim SEED 154 COUNT 1 ARGS --survival --operator)
# A drain and a maintenance meet.
cairn_seeds_test(sim_operator_drain_status_seed PROGRAM cairn_sim SEED 56 COUNT 1 ARGS --survival --operator)
# Drains or maintenances leave too few chunkservers for writers.
cairn_seeds_test(sim_operator_few_takers_seed PROGRAM cairn_sim SEED 55 COUNT 1 ARGS --survival --operator)
# The only copy of an open chunk is on a chunkserver that is drained.
cairn_seeds_test(sim_operator_open_chunk_seed PROGRAM cairn_sim SEED 99 COUNT 1 ARGS --survival --operator)
# More urgent chunks have no place for their copies, while a drain waits for its turn.
cairn_seeds_test(sim_operator_starved_drain_seed PROGRAM cairn_sim SEED 91000288 COUNT 1 ARGS --survival --operator)
# Only two other machines have space for the parts of a chunkserver that is drained.
cairn_seeds_test(sim_operator_parts_stay_seed PROGRAM cairn_sim SEED 91000499 COUNT 1 ARGS --survival --operator)
# After several version bumps for other reasons, a short chunk needs a nearly full server.
cairn_seeds_test(sim_operator_last_resort_seed PROGRAM cairn_sim SEED 92040496 COUNT 1 ARGS --survival --operator)
# A copy to an empty chunkserver is under way when its drain begins.
cairn_seeds_test(sim_operator_arriving_seed PROGRAM cairn_sim SEED 92000168 COUNT 1 ARGS --survival --operator)
# A chunk gets its higher cold goal while a healthy status is on its way.
cairn_seeds_test(sim_operator_cooled_seed PROGRAM cairn_sim SEED 130521090163 COUNT 1 ARGS --survival --operator)
# Recoveries of the metadata, with disks that return late.
cairn_seeds_test(sim_recovery_seeds PROGRAM cairn_sim SEED 1 COUNT 60 LONG 300 ARGS --recovery)
# A lost file returns with a late replica.
cairn_seeds_test(sim_late_replica_seed PROGRAM cairn_sim SEED 212 COUNT 1 ARGS --recovery)
# A running chunkserver has newer data at the acceptance.
cairn_seeds_test(sim_newer_data_seed PROGRAM cairn_sim SEED 76 COUNT 1 ARGS --recovery)
# A replica is newer than its record.
cairn_seeds_test(sim_too_new_replica_seed PROGRAM cairn_sim SEED 252 COUNT 1 ARGS --recovery)
# The last backup is made while a writer's private copy has an id, but no record.
cairn_seeds_test(sim_copy_during_backup_seed PROGRAM cairn_sim SEED 229 COUNT 1 ARGS --recovery)
# A late replica has newer data, but the recorded sequence number, because its chunk was coded and decoded.
cairn_seeds_test(sim_equal_sequence_seed PROGRAM cairn_sim SEED 220 COUNT 1 ARGS --recovery)
# The last backup has a chunk that an import has adopted, but not recovered yet.
cairn_seeds_test(sim_backup_after_import_seed PROGRAM cairn_sim SEED 589 COUNT 1 ARGS --recovery)
# A removed chunkserver returns before all have reported, with the only copy of a chunk that was being written.
cairn_seeds_test(sim_early_return_seed PROGRAM cairn_sim SEED 11077 COUNT 1 ARGS --recovery)
# A removed chunkserver returns after the acceptance, with the only copy of a chunk that was written after the dump.
cairn_seeds_test(sim_late_last_copy_seed PROGRAM cairn_sim SEED 31666 COUNT 1 ARGS --recovery)
# The dump has a snapshot that is being deleted. One of its chunks then grows, and is coded again.
cairn_seeds_test(sim_append_coded_again_seed PROGRAM cairn_sim SEED 914000059 COUNT 1 ARGS --recovery)
# A file is cloned after the acceptance has given up its coded chunk.
cairn_seeds_test(sim_lost_clone_seed PROGRAM cairn_sim SEED 68589470054 COUNT 1 ARGS --recovery)
cairn_seeds_test(sim_recovery_same_seed_same_trace PROGRAM cairn_sim SEED 1000 COUNT 1 ARGS --recovery --twice)
# Mounts with simulated kernels.
cairn_seeds_test(sim_kernel_seeds_a PROGRAM cairn_sim SEED 1 COUNT 100 LONG 100 ARGS --kernel --faults none)
cairn_seeds_test(sim_kernel_seeds_b PROGRAM cairn_sim SEED 1001 COUNT 40 LONG 60 ARGS --kernel)
cairn_seeds_test(sim_kernel_sync_names_seeds PROGRAM cairn_sim SEED 5001 COUNT 50 LONG 100 ARGS --kernel --sync-names)
# An answer to GETATTR extends a file, while the kernel waits for a READ to apply a smaller size.
cairn_seeds_test(sim_kernel_tail_seed PROGRAM cairn_sim SEED 420059 COUNT 1 ARGS --kernel --faults none)
# A dirty last page is written back with the old size, just before the kernel applies a truncation that extends the file.
cairn_seeds_test(sim_kernel_extension_seed PROGRAM cairn_sim SEED 510807 COUNT 1 ARGS --kernel)
# The answer to utimensat extends a file whose last page is dirty, and has another mount's append.
cairn_seeds_test(sim_kernel_extending_answer_seed PROGRAM cairn_sim SEED 520237 COUNT 1 ARGS --kernel)
# A mount has the page slot, but never got its lease, when the leader changes.
cairn_seeds_test(sim_kernel_slot_without_lease_seed PROGRAM cairn_sim SEED 522735 COUNT 1 ARGS --kernel)
# A mount writes pages during the recall of a change that has timed out, after it has answered an earlier one.
cairn_seeds_test(sim_kernel_second_recall_seed PROGRAM cairn_sim SEED 532975 COUNT 1 ARGS --kernel)
# A mount opens a chunk for its stores while its own clone waits to seal that chunk.
cairn_seeds_test(sim_kernel_store_during_clone_seed PROGRAM cairn_sim SEED 551692 COUNT 1 ARGS --kernel)
# The leader dies together with a mount, or while one is cut off or stopped.
cairn_seeds_test(sim_elections_seeds PROGRAM cairn_sim SEED 1 COUNT 30 LONG 200 ARGS --kernel --elections)
# Their processes die at random messages, and are replaced.
cairn_seeds_test(sim_restarts_seeds PROGRAM cairn_sim SEED 1 COUNT 10 LONG 50 VARIANT ARGS --kernel --restarts --sync-names --faults none)
cairn_seeds_test(sim_restarts_names_seeds PROGRAM cairn_sim SEED 1001 COUNT 30 LONG 30 ARGS --kernel --restarts)
# The source of a clone loses its chunk while that is being sealed.
cairn_seeds_test(sim_removed_source_seed PROGRAM cairn_sim SEED 500023 COUNT 1 ARGS --kernel --restarts)
# A process dies while an OPEN waits for the kernel, with its handle made.
cairn_seeds_test(sim_unanswered_open_seed PROGRAM cairn_sim SEED 500121 COUNT 1 ARGS --kernel --restarts)
# They fall silent, and keep their sessions.
cairn_seeds_test(sim_silence_seeds PROGRAM cairn_sim SEED 1 COUNT 30 LONG 200 ARGS --silence)
# Programs fill a small cluster.
cairn_seeds_test(sim_fill_seeds PROGRAM cairn_sim SEED 1 COUNT 20 LONG 200 ARGS --fill)
# Hard mounts, with long outages of all masters or all chunkservers.
cairn_seeds_test(sim_hard_seeds PROGRAM cairn_sim SEED 1 COUNT 30 LONG 100 ARGS --kernel --hard)
# Pages that a recall writes back wait for more than a minute for chunkservers.
cairn_seeds_test(sim_hard_recalled_pages_seed PROGRAM cairn_sim SEED 540796 COUNT 1 ARGS --kernel --hard)
cairn_seeds_test(sim_hard_restarts_seeds PROGRAM cairn_sim SEED 1001 COUNT 5 LONG 40 VARIANT ARGS --kernel --hard --restarts)
cairn_seeds_test(sim_kernel_same_seed_same_trace PROGRAM cairn_sim SEED 1000 COUNT 6 ARGS --kernel --twice)
cairn_seeds_test(sim_same_seed_same_trace PROGRAM cairn_sim SEED 1000 COUNT 6 ARGS --twice)
add_subdirectory(group)
