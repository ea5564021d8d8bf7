# The entries of the masters' log. Their commands are defined in master/namespace.
cairn_library(master_proto
  SOURCES log_entry.cc
  DEPS cairn::base)
cairn_decoder(cairn_master_proto)
