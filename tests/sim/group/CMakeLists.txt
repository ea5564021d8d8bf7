# A simulated group of masters with random faults.
cairn_library(group_sim_parts
  SOURCES
    group_earlier_disk.cc
    group_faults.cc
    group_master.cc
    group_sim.cc
    group_situations.cc
    history.cc
  DEPS cairn::master_service cairn::master_consensus cairn::rpc cairn::sim_world cairn::test_machine)

cairn_test_program(cairn_group_sim SOURCES group_main.cc DEPS cairn::group_sim_parts CLI11::CLI11)
cairn_seeds_test(group_sim_seeds PROGRAM cairn_group_sim SEED 1 COUNT 40 LONG 60)
cairn_seeds_test(group_sim_same_seed_same_trace PROGRAM cairn_group_sim SEED 1000 COUNT 6 ARGS --twice)
