cairn_script_test(NAME reference_tables_test SCRIPT reference_tables_test.py LABELS source
  READS chunkserver common deploy/helm deploy/monitoring docs fs master tests/system/CMakeLists.txt)
cairn_script_test(NAME phrases_test SCRIPT phrases_test.py READS tests/style)
cairn_script_test(NAME links_test SCRIPT links_test.py LABELS source
  READS CHANGELOG.md CONTRIBUTING.md README.md SECURITY.md bench chunkserver common deploy docs fs master tests/README.md)
cairn_script_test(NAME page_shapes_test SCRIPT page_shapes_test.py LABELS source READS CHANGELOG.md README.md chunkserver common deploy docs fs master tests)
cairn_script_test(NAME gaps_test SCRIPT gaps_test.py LABELS source READS docs/limits.md tests/sim tests/support)
cairn_script_test(NAME safe_options_test SCRIPT safe_options_test.py LABELS source READS docs)
cairn_script_test(NAME results_page_test SCRIPT results_page_test.py LABELS source READS README.md bench/results.md bench/cluster/filesystem
  bench/release)
cairn_script_test(NAME mount_benchmarks_test SCRIPT mount_benchmarks_test.py READS bench/cluster bench/release)
