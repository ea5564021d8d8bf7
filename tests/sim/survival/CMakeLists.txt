# `cairn_sim --survival`: holds the masters to their claims about the losses that the data survives.
cairn_library(survival_sim
  SOURCES
    chunkservers.cc
    claims.cc
    ground_truth.cc
    history.cc
    layout.cc
    operator/beliefs.cc
    operator/drains.cc
    operator/operator.cc
    operator/orders.cc
    promises.cc
    scene.cc
    survival_run.cc
    trouble.cc
    user_files.cc
    watched_store.cc
  DEPS cairn::random_workload)

cairn_test(survival_sim_test SOURCES frozen_chunk_test.cc ground_truth_test.cc DEPS cairn::survival_sim LABELS sim)
