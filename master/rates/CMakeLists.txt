# Tells mounts which rate limits apply to them.
cairn_library(master_rates PART_OF master_leader
  SOURCES
    rate_limits.cc
  DEPS cairn::master_core cairn::master_access cairn::master_sessions cairn::master_namespace cairn::rpc cairn::base)
