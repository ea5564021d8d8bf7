# What the commands do, as functions that return values and print nothing.
cairn_library(admin
  SOURCES
    activity/activity.cc
    activity/errno_names.cc
    activity/call_trace.cc
    changes/change_lists.cc
    changes/position_file.cc
    cluster/exports.cc
    cluster/finalize.cc
    cluster/group_changes.cc
    cluster/health.cc
    cluster/master_group.cc
    cluster/masters.cc
    cluster/ok_to_stop.cc
    cluster/revocations.cc
    cluster/server_names.cc
    cluster/servers.cc
    cluster/silent_mounts.cc
    cluster/status.cc
    cluster/survival_text.cc
    doctor/bundle.cc
    doctor/certificate_files.cc
    doctor/cluster_checks.cc
    doctor/examination.cc
    doctor/machine_checks.cc
    doctor/secrets.cc
    doctor/setting_checks.cc
    doctor/speed.cc
    doctor/tool_output.cc
    events/events.cc
    files/file_info.cc
    files/goal_text.cc
    files/goals.cc
    files/locks.cc
    files/mounted_file.cc
    files/warm.cc
    json/activity_json.cc
    json/cluster_json.cc
    json/cold_json.cc
    json/doctor_json.cc
    json/json_text.cc
    json/locks_json.cc
    json/mirror_json.cc
    json/survival_json.cc
    json/trees_json.cc
    local/cluster_place.cc
    local/local_cluster.cc
    local/start_daemon.cc
    local/top_directory.cc
    metadata/fsck.cc
    metadata/fsck_report.cc
    metadata/scratch_memory.cc
    metadata/metadata_export.cc
    metadata/restored_metadata.cc
    mounts/mount_copies.cc
    mounts/mount_namespace.cc
    mounts/mount_tools.cc
    mounts/remount.cc
    mounts/unmount.cc
    progress.cc
    rates/rates.cc
    setup/authority_visit.cc
    setup/chunkserver_join.cc
    setup/client_join.cc
    setup/cluster_files.cc
    setup/config_file.cc
    setup/join.cc
    setup/join_rules.cc
    setup/join_token.cc
    setup/master_join.cc
    setup/role_join.cc
    setup/systemd_unit.cc
    trees/carried_settings.cc
    trees/claims.cc
    trees/clones.cc
    trees/directory_walk.cc
    trees/largest_trees.cc
    trees/mount_borders.cc
    trees/mounted_directory.cc
    trees/owners.cc
    trees/purge.cc
    trees/quotas.cc
    trees/snapshot_locks.cc
    trees/snapshot_restore.cc
    trees/snapshots.cc
    trees/trash.cc
    trees/trash_restore.cc
    versions/version_restore.cc
    versions/versions.cc
  DEPS cairn::tree_listings cairn::master_check cairn::master_commands cairn::master_consensus cairn::mount cairn::http cairn::client cairn::rpc
    cairn::examine cairn::json cairn::dump cairn::proto cairn::tls cairn::runtime cairn::base cairn::version)
cairn_cold_library(admin)

# These sort all names of a tree, so they need optimization. tree_listings is a part of admin: each calls the other.
cairn_library(trash_removals PART_OF admin_loops SOURCES trees/trash_removals.cc DEPS cairn::messages)
cairn_library(tree_listings PART_OF admin_loops SOURCES trees/snapshot_diff.cc trees/trash_selection.cc
  DEPS cairn::admin cairn::trash_removals cairn::proto cairn::runtime)

# `cairn watch` handles many changes per second, so it needs optimization.
cairn_library(change_watch PART_OF admin_loops SOURCES changes/change_watch.cc changes/file_names.cc DEPS cairn::admin cairn::runtime)
cairn_join_parts(admin_loops)

# The commands of the mirror, with their pipes and processes.
cairn_library(mirror_commands
  SOURCES mirror/descriptor_pipe.cc mirror/mirror_commands.cc mirror/source_command.cc mirror/unit_options.cc
  DEPS cairn::admin cairn::mirror)
cairn_cold_library(mirror_commands)
