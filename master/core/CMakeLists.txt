# Encodes the log's commands. `cairn fsck` creates some, too.
cairn_library(master_commands PART_OF master_base SOURCES command_codec.cc DEPS cairn::master_namespace cairn::proto cairn::base)

# The base of all services: proposing commands, reading the state, and dumps of it.
cairn_library(master_core PART_OF master_base
  SOURCES
    core.cc
    dump_maker.cc
    log_backup.cc
    machine_adapter.cc
    request_group.cc
  DEPS cairn::locks cairn::master_commands cairn::master_namespace cairn::master_consensus cairn::master_proto cairn::kv cairn::dump cairn::rpc cairn::proto cairn::runtime cairn::base)
