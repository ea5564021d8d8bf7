# `cairn_sim --recovery`: restores the metadata, while chunkservers and disks leave and return.
cairn_library(recovery_sim
  SOURCES
    absences.cc
    administrator.cc
    content.cc
    disk_contents.cc
    file_judge.cc
    recovery_run.cc
    users.cc
  DEPS cairn::master_restore cairn::random_workload)
