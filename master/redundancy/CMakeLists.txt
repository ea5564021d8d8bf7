# Pure code that judges a chunk's redundancy, for both the state machine and the repair plans.
cairn_library(master_redundancy PART_OF master_rules
  SOURCES redundancy.cc spread.cc
  DEPS cairn::coding cairn::messages)
