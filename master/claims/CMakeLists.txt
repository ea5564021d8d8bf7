# How the leader enforces and lists the claims of directories.
cairn_library(master_claims PART_OF master_leader
  SOURCES
    claim_guard.cc
    claim_list.cc
  DEPS cairn::master_core cairn::master_sessions cairn::master_leases cairn::master_namespace cairn::runtime cairn::base)
