# What masters and chunkservers tell `cairn doctor` about their machine, and which certificates end soon.
cairn_library(examine SOURCES certificate_expiry.cc examiner.cc DEPS cairn::rpc cairn::proto cairn::tls cairn::runtime)
cairn_cold_library(examine)
