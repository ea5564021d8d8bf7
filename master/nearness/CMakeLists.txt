# Pure code that tells each client which copies are near.
cairn_library(master_nearness PART_OF master_rules
  SOURCES
    nearness.cc
  DEPS cairn::master_placement cairn::messages)
