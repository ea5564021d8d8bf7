# Finds out whether a chunkserver that answers late is only busy.
cairn_library(busy SOURCES busy_servers.cc DEPS cairn::proto cairn::rpc cairn::runtime)
