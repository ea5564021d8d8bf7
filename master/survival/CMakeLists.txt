# Pure code that judges which losses the data survives.
cairn_library(master_survival PART_OF master_rules
  SOURCES best_spreads.cc loss_layout.cc shortfalls.cc survival.cc
  DEPS cairn::master_placement cairn::master_redundancy cairn::base)
