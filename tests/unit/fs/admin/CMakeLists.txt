cairn_test(admin_test
  SOURCES doctor_test.cc goal_text_test.cc health_summary_test.cc join_rules_test.cc master_group_test.cc
    progress_test.cc scratch_memory_test.cc server_names_test.cc trash_removals_test.cc
  DEPS cairn::admin cairn::trash_removals)
