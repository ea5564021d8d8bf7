# Creates a new master's directory from a metadata dump, from a dump on the chunkservers, or from one master of a lost
# group.
cairn_library(master_restore
  SOURCES
    import.cc
    replay.cc
    rescue.cc
    surviving_master.cc
  DEPS cairn::master_core cairn::master_proto cairn::master_namespace cairn::master_consensus cairn::dump cairn::kv cairn::rpc cairn::proto cairn::tls cairn::runtime cairn::base)
