# Checks metadata records against each other. Pure, like the state machine.
cairn_library(master_check
  SOURCES
    account_check.cc
    chunk_check.cc
    findings.cc
    holder_check.cc
    metadata_check.cc
    placement_audit.cc
    snapshot_check.cc
    trash_index_check.cc
    tree_check.cc
  DEPS cairn::master_namespace cairn::master_placement cairn::locks cairn::base)
