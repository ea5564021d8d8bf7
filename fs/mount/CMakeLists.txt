# The life of a mount's process: start, watchdog, replacement and end.
cairn_library(mount
  SOURCES
    cache_folder.cc
    guardian.cc
    guardian_link.cc
    hang_watch.cc
    inherited_files.cc
    kernel_connection.cc
    mount_outcome.cc
    mount_process.cc
    mount_registry.cc
    process_id.cc
    run_files.cc
    run_mount.cc
    session.cc
    user_mount.cc
    restart/holder.cc
    restart/kept_credentials.cc
    restart/mount_keeper.cc
    restart/process_lock.cc
    restart/remounts.cc
    restart/socket_messages.cc
    restart/standby.cc
    restart/succession.cc
    restart/successor.cc
    restart/supervised_start.cc
  DEPS cairn::fuse cairn::client cairn::http cairn::tls cairn::runtime cairn::base)
