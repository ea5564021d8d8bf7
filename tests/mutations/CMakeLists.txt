# run.sh is not a test in CTest, because it builds for hours. tests/parts.toml runs it.
if(NOT CAIRN_SANITIZE STREQUAL "address")  # that preset lacks most of the seeds that the patches name
  cairn_script_test(NAME mutation_patches_test SCRIPT patches_test.py LABELS source READS chunkserver common fs master tests)
endif()
