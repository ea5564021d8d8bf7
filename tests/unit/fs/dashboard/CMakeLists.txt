cairn_test(history_test SOURCES history_test.cc DEPS cairn::history)
