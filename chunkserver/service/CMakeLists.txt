# The RPC methods of chunkservers.
cairn_library(chunk_service PART_OF chunk_services
  SOURCES
    chunk_service.cc
  DEPS cairn::base cairn::chunk_replication cairn::chunk_store cairn::proto cairn::rpc)
