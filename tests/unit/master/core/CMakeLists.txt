cairn_test(master_core_test SOURCES command_limits_test.cc request_group_test.cc DEPS cairn::master_core)
