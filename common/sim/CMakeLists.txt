# A simulated world for tests: clock, disks, network, threads and a key-value store, controlled by a seed.
cairn_library(sim_world
  SOURCES
    memory_content.cc
    memory_disk.cc
    memory_disk_file.cc
    memory_journal.cc
    memory_store.cc
    mounted_disks.cc
    persistent_map.cc
    sim_network.cc
    sim_pool.cc
    sim_world.cc
  DEPS cairn::kv cairn::runtime Boost::headers)
