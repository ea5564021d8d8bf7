# For tests/run.sh --kubernetes, which does not use CTest.
cairn_test_program(steady_writer SOURCES steady_writer.cc)
