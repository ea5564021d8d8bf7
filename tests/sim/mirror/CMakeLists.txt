# `cairn_sim --mirror`: two clusters, of which one mirrors a directory of the other.
cairn_library(mirror_sim
  SOURCES
    administrator.cc
    busy_site.cc
    mirror_judge.cc
    mirror_run.cc
    running_sites.cc
    sim_link.cc
    sim_site.cc
    site_faults.cc
    site_masters.cc
    tree_changer.cc
    tree_picture.cc
  DEPS cairn::master_restore cairn::mirror cairn::random_workload)

cairn_test(mirror_sim_test
  SOURCES advice_test.cc expiry_test.cc failback_test.cc limits_test.cc pull_test.cc resync_test.cc settings_test.cc
          stored_streams_test.cc watch_test.cc
  DEPS cairn::mirror_sim LABELS sim)
cairn_long_test(mirror_limits_long_test PROGRAM mirror_sim_test SOURCE limits_test.cc)
cairn_long_test(mirror_resync_long_test PROGRAM mirror_sim_test SOURCE resync_test.cc)
