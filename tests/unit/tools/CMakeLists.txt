# The scripts that build and run the tests, on a small project of their own (small_project.py).
cairn_script_test(NAME build_progress_test SCRIPT build_progress_test.py READS deploy/build-with-progress.sh)
cairn_script_test(NAME compiler_cache_test SCRIPT compiler_cache_test.py)
cairn_script_test(NAME run_script_test SCRIPT run_script_test.py)
