# Cairn's build. Presets: release, debug, asan, ubsan, tsan, fuzz, arm64 (CMakePresets.json). For the
# tests, see docs/internals/testing.md.
cmake_minimum_required(VERSION 4.4)
project(Cairn VERSION 0.8.0 DESCRIPTION "A distributed filesystem" LANGUAGES C CXX)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/cmake")

set(CAIRN_SANITIZE "" CACHE STRING "Sanitizers: empty, \"address\", \"address,undefined\" or \"thread\"")
set_property(CACHE CAIRN_SANITIZE PROPERTY STRINGS "" "address" "address,undefined" "thread")
set(CAIRN_VERSION "" CACHE STRING "Version of the programs; empty: ${PROJECT_VERSION} and the commit, if git knows it")
option(CAIRN_WERROR "Treat GCC's warnings in Cairn's own code as errors" ON)
option(CAIRN_TESTS "Build the tests" ON)
option(CAIRN_BENCHMARKS "Build the benchmarks in bench" OFF)
option(CAIRN_BATCHES "Compile the sources of a target as one file: far faster for all of them, slower after a change of one" ON)
set(CAIRN_UNBATCHED "" CACHE STRING "Sources to compile separately because they change often, such as fs/client/names.cc")
set(CAIRN_EDITED "" CACHE STRING "Like CAIRN_UNBATCHED, but set by each run of tests/run.sh")
option(CAIRN_PRECOMPILE "Use precompiled headers: faster, but hides a missing #include" ON)
option(CAIRN_FUZZERS "Build tests/fuzz with libFuzzer instead of replaying its corpora" OFF)

include(CairnCompiler)      # compiler, linker, flags
include(CairnSanitizers)
include(CairnUpgradedPackages)
include(CairnDependencies)  # every find_package, with the versions we need
include(CairnBuildTime)     # batches, cold code, precompiled headers
include(CairnTargets)       # cairn_library, cairn_executable, cairn_capnp, ...
include(CairnTests)         # cairn_test, cairn_script_test, ...

if(CAIRN_TESTS)
  enable_testing()
endif()

add_subdirectory(common)
add_subdirectory(master)
add_subdirectory(chunkserver)
add_subdirectory(fs)
if(CAIRN_TESTS)
  add_subdirectory(tests)
endif()
if(CAIRN_BENCHMARKS)
  add_subdirectory(bench/cluster)
  add_subdirectory(bench/micro)
  add_subdirectory(bench/scale)
endif()

include(CairnInstall)
