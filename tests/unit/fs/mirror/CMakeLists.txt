cairn_test(mirror_stream_test SOURCES stream/stream_reader_test.cc DEPS cairn::mirror_stream cairn::sim_world)
