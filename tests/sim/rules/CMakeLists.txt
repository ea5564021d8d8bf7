# `cairn_sim --trees --rules`: exports, claims and quotas change while mounts write.
cairn_library(rules_sim
  SOURCES
    administrator.cc
    file_calls.cc
    file_history.cc
    inspector.cc
    programs.cc
    rule_faults.cc
    rule_model.cc
    rules_run.cc
    scene.cc
  DEPS cairn::random_workload)
cairn_cold_library(rules_sim)
