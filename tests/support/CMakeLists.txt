# Shared by several test suites: the simulated cluster and in-memory implementations.
cairn_library(sim_cluster
  SOURCES
    sim_cluster.cc
  DEPS cairn::chunkserver cairn::client cairn::master_service cairn::runtime cairn::sim_world)

# A FileSystem in memory.
cairn_library(memory_file_system
  SOURCES
    memory_file_data.cc
    memory_file_system.cc
  DEPS cairn::client cairn::locks cairn::runtime)

# The state machine for tests of the masters' log.
cairn_library(test_machine
  SOURCES
    test_machine.cc
  DEPS cairn::master_consensus cairn::sim_world)

# A model of Linux's FUSE client.
cairn_library(sim_kernel
  SOURCES
    sim_kernel.cc
    sim_kernel_locks.cc
    sim_kernel_mount.cc
    sim_kernel_listing.cc
    sim_kernel_names.cc
    sim_kernel_pages.cc
    sim_kernel_replays.cc
    sim_kernel_sizes.cc
    sim_kernel_submounts.cc
    sim_watchdog.cc
  DEPS cairn::mount cairn::runtime cairn::sim_cluster)

# The model of a reader of a list of changes.
cairn_library(listed_tree SOURCES listed_tree.cc DEPS cairn::master_changes cairn::master_namespace)

# main() of the GoogleTest programs.
add_library(cairn_test_main STATIC test_main.cc)
# GCC takes the `else` inside EXPECT_EQ for an ambiguous one after `if (...)`.
target_compile_options(cairn_test_main PRIVATE -O0 INTERFACE -Wno-dangling-else)
target_link_libraries(cairn_test_main PUBLIC GTest::gmock PRIVATE cairn_warnings)

# release/guest.py compiles this for each guest. The target gives clang-tidy its options.
add_library(guest_calls OBJECT release/calls.c)
