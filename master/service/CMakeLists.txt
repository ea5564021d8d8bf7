# The handlers of all requests to a master.
cairn_library(master_service
  SOURCES
    certificate_watch.cc
    change_service.cc
    closed_orphans.cc
    cluster_metrics.cc
    control_locks.cc
    control_service.cc
    disk_warnings.cc
    expired_mounts.cc
    export_control.cc
    export_gate.cc
    export_moves.cc
    export_service.cc
    finalizer.cc
    group_service.cc
    journals.cc
    leadership.cc
    master_server.cc
    meta_decisions.cc
    meta_leases.cc
    meta_locks.cc
    meta_mutations.cc
    meta_open_files.cc
    meta_repairs.cc
    meta_service.cc
    mirror_answers.cc
    object_locks.cc
    only_chunks.cc
    own_group.cc
    prepare_folder.cc
    raft_peers.cc
    refresh.cc
    shared_settings.cc
    upgrade_state.cc
    warning_metrics.cc
    warning_watch.cc
  DEPS cairn::master_core cairn::master_chunks cairn::master_sessions cairn::master_access cairn::master_trees cairn::locks cairn::master_namespace cairn::master_leases
       cairn::master_placement cairn::master_consensus cairn::kv cairn::rpc cairn::dump cairn::proto cairn::http cairn::tls cairn::runtime
       cairn::master_changes cairn::master_claims cairn::master_rates cairn::master_events cairn::examine cairn::base)
