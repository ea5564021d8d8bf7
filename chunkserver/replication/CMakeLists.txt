# Pure: which writes a replica accepts.
cairn_library(chunk_version_rule PART_OF chunk_services
  SOURCES
    version_rule.cc
  DEPS cairn::messages)
# Access checks, the chain of writes, and copies of whole chunks.
cairn_library(chunk_replication PART_OF chunk_services
  SOURCES
    chunk_access.cc
    chunk_copier.cc
    chunk_peers.cc
    copy_brake.cc
    copy_budget.cc
    equal_blocks.cc
    open_chunks.cc
    write_path.cc
  DEPS cairn::base cairn::busy cairn::chunk_store cairn::chunk_version_rule cairn::proto cairn::rpc cairn::runtime)
