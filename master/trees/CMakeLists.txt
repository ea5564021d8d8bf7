# What the leader does for trash, snapshots and quotas.
cairn_library(master_trees PART_OF master_leader
  SOURCES
    clone_filler.cc
    clone_limits.cc
    cluster_data.cc
    cold_savings.cc
    freezer.cc
    locks/lock_warnings.cc
    locks/snapshot_locks.cc
    mirror_expiry.cc
    mirror_statuses.cc
    mirror_watch.cc
    orders.cc
    quota_freezes.cc
    retention.cc
    schedules.cc
    snapshot_gate.cc
    snapshot_readers.cc
    tending.cc
    tree_needs.cc
    tree_warnings.cc
    trees.cc
    writer_search.cc
  DEPS cairn::master_core cairn::master_chunks cairn::master_sessions cairn::master_leases cairn::master_namespace
       cairn::proto cairn::runtime cairn::base)
