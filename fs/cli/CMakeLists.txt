cairn_library(typed_values SOURCES typed_values.cc DEPS cairn::messages cairn::base)

# These sort all names of a tree, so they need optimization, which the program's own sources do not get.
cairn_library(trash_removals SOURCES trash_removals.cc DEPS cairn::messages)
cairn_library(tree_listings SOURCES snapshot_diff.cc trash_selection.cc DEPS cairn::trash_removals cairn::proto cairn::runtime)

# The command line, which includes `cairn mount`.
cairn_executable(cairn
  SOURCES
    carried_settings.cc
    clones.cc
    cluster_files.cc
    cluster_place.cc
    cmd_client.cc
    cmd_clone.cc
    cmd_cluster.cc
    cmd_completion.cc
    cmd_export.cc
    cmd_fsck.cc
    cmd_goal.cc
    cmd_info.cc
    cmd_join.cc
    cmd_local.cc
    cmd_lock.cc
    cmd_master.cc
    cmd_metadata.cc
    cmd_mount.cc
    cmd_ok_to_stop.cc
    cmd_quota.cc
    cmd_remount.cc
    cmd_server.cc
    cmd_snapshot.cc
    cmd_status.cc
    cmd_trash.cc
    fsck_report.cc
    join_token.cc
    local_cluster.cc
    main.cc
    master_group.cc
    masters.cc
    metadata_export.cc
    mount_copies.cc
    mount_namespace.cc
    mount_tools.cc
    mount_words.cc
    mounted_directory.cc
    mounted_file.cc
    output.cc
    owners.cc
    snapshot_restore.cc
    trash_restore.cc
    usage.cc
  DEPS cairn::typed_values cairn::tree_listings cairn::master_check cairn::master_commands cairn::mount cairn::http cairn::client cairn::rpc cairn::dump cairn::proto cairn::json cairn::tls cairn::runtime cairn::base cairn::version CLI11::CLI11)
