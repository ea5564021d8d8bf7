cairn_test(master_sessions_test SOURCES recent_names_test.cc DEPS cairn::master_sessions)
