cairn_test(activity_test SOURCES activity_board_test.cc DEPS cairn::master_activity cairn::proto)
