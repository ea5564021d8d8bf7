# The leases and open files that the leader knows apart from the log. Pure.
cairn_library(master_leases PART_OF master_rules
  SOURCES
    deferred_recalls.cc
    directory_offers.cc
    directory_turns.cc
    footprint.cc
    lease_table.cc
    open_files.cc
    released_chunks.cc
    unheld_files.cc
  DEPS cairn::messages Boost::headers)
