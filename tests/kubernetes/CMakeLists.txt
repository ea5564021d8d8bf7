# For tests/run.sh --kubernetes, which does not use CTest.
cairn_test_program(steady_writer SOURCES steady_writer.cc)
add_library(whole_ids MODULE whole_ids.cc)
set_target_properties(whole_ids PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
target_link_libraries(whole_ids PRIVATE cairn_warnings)
