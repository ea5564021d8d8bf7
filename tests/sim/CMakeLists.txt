# The simulated cluster.
cairn_test(end_to_end_test
  SOURCES end_to_end_test.cc one_open_file_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 120)

cairn_test(sim_coherence_test
  SOURCES sim_coherence_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(sim_locks_test
  SOURCES locks_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 300)

cairn_test(sleep_test
  SOURCES sleep_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(given_up_test
  SOURCES given_up_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(open_files_test
  SOURCES open_files_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(data_sync_test
  SOURCES data_sync_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(alternating_writers_test
  SOURCES alternating_writers_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(times_test
  SOURCES times_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(longest_lists_test
  SOURCES longest_lists_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 30)

cairn_test(many_chunks_test
  SOURCES many_chunks_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 300)

cairn_test(read_ahead_test
  SOURCES read_ahead_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(truncation_test
  SOURCES truncation_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 300)

cairn_test(unsent_test
  SOURCES unsent_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 120)

cairn_test(own_changes_test
  SOURCES own_changes_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(crowded_directory_test
  SOURCES crowded_directory_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 120)

cairn_test(shared_files_test
  SOURCES shared_files_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(unsaid_test
  SOURCES unsaid_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 120)

cairn_test(reserved_test
  SOURCES reserved_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(clone_test
  SOURCES clone_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(exports_test
  SOURCES exports_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 30)

cairn_test(upkeep_test
  SOURCES upkeep_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 400)

cairn_test(full_cluster_test
  SOURCES full_cluster_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 400)

cairn_test(repair_test
  SOURCES repair_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(sharing_test
  SOURCES sharing_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 60)

cairn_test(dead_writer_test
  SOURCES dead_writer_test.cc
  DEPS cairn::sim_cluster
  LABELS sim
  TIMEOUT 120)

cairn_test(kernel_test
  SOURCES kernel_test.cc
  DEPS cairn::sim_kernel
  LABELS sim
  TIMEOUT 60)

cairn_test(kernel_rules_test
  SOURCES kernel_rules_test.cc
  DEPS cairn::sim_kernel
  LABELS sim
  TIMEOUT 60)

cairn_test(sim_restart_test
  SOURCES restart_test.cc
  DEPS cairn::sim_kernel
  LABELS sim
  TIMEOUT 600)

cairn_library(random_workload
  SOURCES
    file_model.cc
    kernel_history.cc
    kernel_locks.cc
    kernel_names.cc
    kernel_ops.cc
    kernel_run.cc
    kernel_stores.cc
    lock_history.cc
    lost_names.cc
    tree_model.cc
    tree_run.cc
    tree_writer.cc
    workload_check.cc
    workload_copy.cc
    workload_faults.cc
    workload_masters.cc
    workload_names.cc
    workload_ops.cc
    workload_run.cc
  DEPS cairn::client cairn::master_check cairn::sim_cluster cairn::sim_kernel)

cairn_test(trees_test
  SOURCES trees_test.cc
  DEPS cairn::random_workload
  LABELS sim
  TIMEOUT 120)

cairn_test(judges_test
  SOURCES judges_test.cc
  DEPS cairn::random_workload
  LABELS sim
  TIMEOUT 30)

add_executable(cairn_sim sim_main.cc)
set_target_properties(cairn_sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
target_link_libraries(cairn_sim PRIVATE cairn::random_workload CLI11::CLI11 cairn_warnings)
# In two halves, so that two cores work on them.
cairn_seeds_test(sim_seeds_a PROGRAM cairn_sim SEED 1 COUNT 150 ARGS --masters 1 TIMEOUT 300)
cairn_seeds_test(sim_seeds_b PROGRAM cairn_sim SEED 151 COUNT 150 ARGS --masters 1 TIMEOUT 300)
# With copies between files.
cairn_seeds_test(sim_copies PROGRAM cairn_sim SEED 3001 COUNT 40 ARGS --copies TIMEOUT 120)
# With one, three and five masters.
cairn_seeds_test(sim_masters_seeds_a PROGRAM cairn_sim SEED 1001 COUNT 100 TIMEOUT 300)
cairn_seeds_test(sim_masters_seeds_b PROGRAM cairn_sim SEED 1101 COUNT 100 TIMEOUT 300)
# Mounts change names locally.
cairn_seeds_test(sim_names_seeds PROGRAM cairn_sim SEED 5001 COUNT 150 ARGS --names TIMEOUT 300)
cairn_seeds_test(sim_kernel_names_seeds PROGRAM cairn_sim SEED 5001 COUNT 150 ARGS --kernel --names TIMEOUT 300)
# Snapshots, clones, trash and quotas.
cairn_seeds_test(sim_trees_seeds PROGRAM cairn_sim SEED 201 COUNT 100 ARGS --trees TIMEOUT 300)
# Mounts with simulated kernels.
cairn_seeds_test(sim_kernel_seeds_a PROGRAM cairn_sim SEED 1 COUNT 200 ARGS --kernel --faults none TIMEOUT 300)
cairn_seeds_test(sim_kernel_seeds_b PROGRAM cairn_sim SEED 1001 COUNT 100 ARGS --kernel TIMEOUT 300)
# Their processes die at random messages, and are replaced.
# Two mounts remove the last two names of a file at the same time.
cairn_seeds_test(sim_last_names_seed PROGRAM cairn_sim SEED 34009554 COUNT 1 ARGS --kernel --names --masters 1 TIMEOUT 60)
cairn_seeds_test(sim_restarts_seeds PROGRAM cairn_sim SEED 1 COUNT 60 ARGS --kernel --restarts --faults none TIMEOUT 300)
cairn_seeds_test(sim_restarts_names_seeds PROGRAM cairn_sim SEED 1001 COUNT 60 ARGS --kernel --restarts --names TIMEOUT 300)
cairn_seeds_test(sim_kernel_same_seed_same_trace PROGRAM cairn_sim SEED 1000 COUNT 6 ARGS --kernel --twice TIMEOUT 120)
cairn_seeds_test(sim_same_seed_same_trace PROGRAM cairn_sim SEED 1000 COUNT 6 ARGS --twice TIMEOUT 120)
add_subdirectory(group)
