# The scripts that build and run the tests, on a small project of their own (small_project.py).
cairn_script_test(NAME build_progress_test SCRIPT build_progress_test.py READS deploy/build-with-progress.sh)
cairn_script_test(NAME style_test SCRIPT style_test.py READS .clang-format tests/style)
cairn_script_test(NAME linters_test SCRIPT linters_test.py LABELS ci
  READS .npmrc deploy/install-linters.sh eslint.config.js fs/dashboard/page/tsconfig.json package-lock.json package.json tests/style)
cairn_script_test(NAME lock_file_test SCRIPT lock_file_test.py LABELS source READS .npmrc package-lock.json package.json)
cairn_script_test(NAME upgraded_packages_test SCRIPT upgraded_packages_test.py)
cairn_script_test(NAME pod_zone_test SCRIPT pod_zone_test.py READS deploy/container/cairn-zone)
cairn_script_test(NAME budget_test SCRIPT budget_test.py LABELS ci)
cairn_script_test(NAME compiler_cache_test SCRIPT compiler_cache_test.py LABELS long)
cairn_script_test(NAME flaky_test SCRIPT flaky_test.py LABELS ci READS tests/support/races.py tests/system/local_cluster.py)
cairn_script_test(NAME run_script_test SCRIPT run_script_test.py LABELS long)

cairn_script_test(NAME parts_test SCRIPT parts_test.py LABELS source READS tests/parts.toml)
cairn_script_test(NAME quickstart_messages_test SCRIPT quickstart_messages_test.py READS deploy/quickstart.sh deploy/builder
  deploy/install-toolchain.sh)
cairn_script_test(NAME line_endings_test SCRIPT line_endings_test.py READS .gitattributes)
cairn_script_test(NAME download_cache_test SCRIPT download_cache_test.py READS deploy/portable/cache.py)
cairn_script_test(NAME toolchain_test SCRIPT toolchain_test.py LABELS ci READS deploy/install-toolchain.sh)
