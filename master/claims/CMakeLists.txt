# How the leader enforces the claims of directories.
cairn_library(master_claims
  SOURCES
    claim_guard.cc
  DEPS cairn::master_core cairn::master_sessions cairn::master_leases cairn::master_namespace cairn::runtime cairn::base)
