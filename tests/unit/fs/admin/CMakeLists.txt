cairn_test(admin_test
  SOURCES
    doctor/doctor_test.cc
    files/goal_text_test.cc
    cluster/health_summary_test.cc
    setup/join_rules_test.cc
    cluster/master_group_test.cc
    progress_test.cc
    metadata/scratch_memory_test.cc
    cluster/server_names_test.cc
    trees/trash_removals_test.cc
    mirror/reported_mirrors_test.cc
    mirror/unit_options_test.cc
  DEPS cairn::admin cairn::mirror_commands cairn::trash_removals)
