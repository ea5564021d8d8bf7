# Restricts clients to their exports (`cairn export`).
cairn_library(master_access PART_OF master_leader
  SOURCES
    client_access.cc
    client_rights.cc
    displaced_exports.cc
    file_paths.cc
    judge.cc
    name_search.cc
    rights_change.cc
  DEPS cairn::master_core cairn::master_leases cairn::master_namespace cairn::rpc cairn::proto cairn::runtime cairn::base)
