# Coded chunks: reading them, and making parts and copies.
cairn_library(chunk_coding PART_OF chunk_services
  SOURCES
    blocks.cc
    coded_reads.cc
    coding_service.cc
    new_piece.cc
    part_gathering.cc
    stored_reads.cc
  DEPS cairn::base cairn::chunk_replication cairn::chunk_store cairn::coding cairn::proto cairn::rpc cairn::runtime)
