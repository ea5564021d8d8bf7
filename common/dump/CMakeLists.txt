# Metadata dumps: all metadata of a cluster in one file.
cairn_library(dump SOURCES dump_format.cc DEPS cairn::runtime cairn::base PRIVATE_DEPS PkgConfig::ZSTD)
cairn_decoder(cairn_dump)
