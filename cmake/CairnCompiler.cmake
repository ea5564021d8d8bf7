# Compiler, linker and flags. GCC 12 miscompiles coroutines, so Cairn needs clang 19 (docs/internals/design.md 3.1).
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR CMAKE_CXX_COMPILER_VERSION VERSION_LESS 19)
  message(FATAL_ERROR
    "Cairn needs clang 19 or later, found ${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}.\n"
    "Install it with deploy/install-deps.sh --build and configure with a preset, for example:\n"
    "  cmake --preset release")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_C_STANDARD 11)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin")

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()
# No build type defines NDEBUG: release builds check the same conditions as debug builds.
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g1")
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1")

if(CMAKE_C_COMPILER_ID STREQUAL "Clang")
  add_link_options(-fuse-ld=lld)
else()
  message(FATAL_ERROR "Cairn's C shim needs clang too: configure with a preset, or set CC=clang-19.")
endif()
find_program(CAIRN_LLD NAMES ld.lld-19 ld.lld)
if(NOT CAIRN_LLD)
  message(FATAL_ERROR "lld is missing: run deploy/install-deps.sh --build")
endif()

# With jemalloc, the compiler needs a fourteenth less time. With huge pages, it is up to three times as fast in virtual
# machines, where new small pages are expensive.
set(cairn_fast_compiler env)
find_library(CAIRN_COMPILER_ALLOCATOR jemalloc)
if(CAIRN_COMPILER_ALLOCATOR)
  list(APPEND cairn_fast_compiler "LD_PRELOAD=${CAIRN_COMPILER_ALLOCATOR}" MALLOC_CONF=thp:always,metadata_thp:always)
endif()
# The compiler adds its processor time to this file, for the budget (tests/runner/costs.py).
list(APPEND cairn_fast_compiler CC_PRINT_PROC_STAT=1 CC_PRINT_PROC_STAT_FILE=compile-times.csv)
# With a base directory, clones in different places share one cache. In depend mode, ccache does not preprocess sources
# to look them up. For precompiled headers, see CairnBuildTime.cmake.
find_program(CAIRN_CCACHE ccache)
if(NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(cairn_launcher ${cairn_fast_compiler})
  if(CAIRN_CCACHE)
    list(APPEND cairn_launcher "CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}" CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
                               CCACHE_PCH_EXTSUM=1 CCACHE_SLOPPINESS=pch_defines,time_macros "${CAIRN_CCACHE}")
  endif()
  set(CMAKE_C_COMPILER_LAUNCHER ${cairn_launcher})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${cairn_launcher})
endif()
# __FILE__ and debug information contain "common/base/check.h", wherever the clone is.
file(RELATIVE_PATH cairn_source_from_build "${PROJECT_BINARY_DIR}" "${PROJECT_SOURCE_DIR}")
add_compile_options("-ffile-prefix-map=${PROJECT_SOURCE_DIR}/=" "-ffile-prefix-map=${cairn_source_from_build}=")

# Libraries get the same option as programs, so that both can use one precompiled header.
add_compile_options($<$<NOT:$<STREQUAL:$<TARGET_PROPERTY:TYPE>,MODULE_LIBRARY>>:-fPIE>)

if(CAIRN_FUZZERS)
  add_compile_options(-fsanitize=fuzzer-no-link)
  add_link_options(-fsanitize=fuzzer-no-link)
endif()

# Warnings for our own targets only, not for generated code and third-party headers (SYSTEM).
add_library(cairn_warnings INTERFACE)
target_compile_options(cairn_warnings INTERFACE
  -Wall -Wextra -Wshadow -Wimplicit-fallthrough -Wunused -Wformat=2
  $<$<COMPILE_LANGUAGE:CXX>:-Wnon-virtual-dtor>
  $<$<COMPILE_LANGUAGE:CXX>:-Woverloaded-virtual>
  $<$<COMPILE_LANGUAGE:CXX>:-Wextra-semi>
  $<$<BOOL:${CAIRN_WERROR}>:-Werror>
  # Designated initialisers omit members on purpose, which then have their default values.
  -Wno-missing-field-initializers)
