# Compiler, linker and flags. Cairn is built with GCC. Clang builds only the presets fuzz and arm64.
# See docs/decisions/070-gcc.md.
set(cairn_compiler "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}")
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 16)
  set(cairn_gcc ON)
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 22)
  set(cairn_gcc OFF)
else()
  message(FATAL_ERROR
    "Cairn needs GCC 16 or later, found ${cairn_compiler}.\n"
    "Run deploy/install-deps.sh --build. Then remove ${PROJECT_BINARY_DIR}, which remembers its compiler.")
endif()
if(CAIRN_FUZZERS AND cairn_gcc)
  message(FATAL_ERROR "libFuzzer needs clang: use the preset fuzz.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_C_STANDARD 23)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin")

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "" FORCE)
endif()
# No build type defines NDEBUG: release builds check the same conditions as debug builds.
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g1")
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1")

find_program(CAIRN_LLD ld.lld HINTS /usr/lib/llvm-22/bin NO_CACHE)
if(NOT CAIRN_LLD)
  message(FATAL_ERROR "lld is missing: run deploy/install-deps.sh --build")
endif()
cmake_path(GET CAIRN_LLD PARENT_PATH cairn_linker_directory)
add_link_options(-fuse-ld=lld "-B${cairn_linker_directory}")
add_link_options(LINKER:--build-id)  # connects a program with its debug symbols; not every GCC asks for it

# Most systems have an older libstdc++ than the compiler, so programs contain their own. They hide it from Debian's
# shared libraries, which keep using the system's. Sanitizers need the shared one, to replace some of its functions.
if(CAIRN_SANITIZE)
  execute_process(COMMAND "${CMAKE_CXX_COMPILER}" -print-file-name=libstdc++.so OUTPUT_VARIABLE cairn_libstdcxx
                  OUTPUT_STRIP_TRAILING_WHITESPACE)
  file(REAL_PATH "${cairn_libstdcxx}" cairn_libstdcxx)
  cmake_path(GET cairn_libstdcxx PARENT_PATH CMAKE_BUILD_RPATH)
else()
  add_link_options("$<$<LINK_LANGUAGE:CXX>:-static-libstdc++>" LINKER:--exclude-libs=libstdc++.a)
endif()

# With jemalloc, the compiler needs less time. With huge pages, it is up to three times as fast in virtual machines,
# where new small pages are expensive.
set(cairn_fast_compiler env)
find_library(CAIRN_COMPILER_ALLOCATOR jemalloc)
if(CAIRN_COMPILER_ALLOCATOR)
  list(APPEND cairn_fast_compiler "LD_PRELOAD=${CAIRN_COMPILER_ALLOCATOR}" MALLOC_CONF=thp:always,metadata_thp:always)
endif()
# GCC adds its processor time to this file, for the budget (tests/runner/costs.py). An option in these variables stays
# out of compile_commands.json, which clang-tidy reads.
if(cairn_gcc)
  string(APPEND CMAKE_DEPFILE_FLAGS_C " -time=compile-times.txt")
  string(APPEND CMAKE_DEPFILE_FLAGS_CXX " -time=compile-times.txt")
endif()
# With a base directory, clones in different places share one cache. In depend mode, ccache does not preprocess sources
# to look them up. It compares the compiler's version, because g++ may be a script that an upgrade leaves unchanged.
# For precompiled headers, see CairnBuildTime.cmake.
find_program(CAIRN_CCACHE ccache)
if(NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(cairn_launcher ${cairn_fast_compiler})
  if(CAIRN_CCACHE)
    list(APPEND cairn_launcher "CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}" CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
                               "CCACHE_COMPILERCHECK=string:${cairn_compiler}" CCACHE_PCH_EXTSUM=1
                               CCACHE_SLOPPINESS=pch_defines,time_macros "${CAIRN_CCACHE}")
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
  -Wall -Wextra -Wimplicit-fallthrough -Wunused -Wformat=2
  "$<$<COMPILE_LANGUAGE:CXX>:-Wnon-virtual-dtor;-Woverloaded-virtual;-Wextra-semi>"
  $<$<AND:$<BOOL:${CAIRN_WERROR}>,$<BOOL:${cairn_gcc}>>:-Werror>  # CI does not see clang's warnings
  # Designated initialisers omit members on purpose, which then have their default values.
  -Wno-missing-field-initializers)
if(cairn_gcc)
  target_compile_options(cairn_warnings INTERFACE
    -Wshadow=local  # -Wshadow would also refuse a constructor's parameter that has the name of its member
    # These guess from optimized code, and are known for false alarms inside the standard library.
    -Wno-maybe-uninitialized -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread -Wno-free-nonheap-object
    # GCC takes the sources in a batch for headers, and would warn about each coroutine that has a lambda.
    $<$<COMPILE_LANGUAGE:CXX>:-Wno-subobject-linkage>)
endif()
