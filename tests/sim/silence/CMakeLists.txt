# `cairn_sim --silence`: mounts fall silent, and keep their sessions.
cairn_library(silence_sim
  SOURCES
    job.cc
    scene.cc
    shared_files.cc
    silence_run.cc
  DEPS cairn::random_workload)
cairn_cold_library(silence_sim)
