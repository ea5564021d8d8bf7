cairn_test(admin_test SOURCES trash_removals_test.cc DEPS cairn::trash_removals)
