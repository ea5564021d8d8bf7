# What masters and chunkservers tell `cairn doctor` about their machine.
cairn_library(examine SOURCES examiner.cc DEPS cairn::rpc cairn::proto cairn::runtime)
cairn_cold_library(examine)
