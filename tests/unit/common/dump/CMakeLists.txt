cairn_test(dump_test SOURCES dump_format_test.cc DEPS cairn::dump)
