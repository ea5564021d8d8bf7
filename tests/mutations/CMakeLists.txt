# Breaks each rule of docs/consistency.md, one at a time: a test must fail.
cairn_script_test(NAME mutations SCRIPT run.sh LABELS long TIMEOUT 14400 READS chunkserver common fs master tests)
# It runs alone, because it builds.
set_tests_properties(mutations PROPERTIES RUN_SERIAL ON)

cairn_script_test(NAME mutation_patches_test SCRIPT patches_test.py LABELS source READS chunkserver common fs master tests)
