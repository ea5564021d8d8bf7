# Pure code that chooses chunkservers, and plans repairs and rebalancing.
cairn_library(master_placement PART_OF master_rules
  SOURCES
    balance_plan.cc
    choose.cc
    cluster_view.cc
    domain.cc
    fallen_together.cc
    levelled.cc
    parts_plan.cc
    repair_plan.cc
    repair_queue.cc
    server_lottery.cc
    storable.cc
    target_watch.cc
  DEPS cairn::master_redundancy cairn::messages)
