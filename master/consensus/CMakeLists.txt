# The replicated log: libraft's pure core behind C functions, with Cairn's own log files and checkpoints.
set_source_files_properties(raft_core.c PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
cairn_library(master_consensus
  SOURCES raft_core.c
          log_record.cc
          log_store.cc
          snapshot_store.cc
          master_folder.cc
          log_writer.cc
          applier.cc
          recovery.cc
          restored_folder.cc
          raft_message.cc
          raft_steps.cc
          entry_batcher.cc
          entry_pipeline.cc
          recent_entries.cc
          outbox.cc
          other_masters.cc
          read_rounds.cc
          group_changes.cc
          log_space.cc
          checkpoint_maker.cc
          checkpoint_exchange.cc
          state_verifier.cc
          raft_log.cc
  DEPS cairn::base cairn::runtime cairn::kv cairn::master_proto
  PRIVATE_DEPS raft::core)
