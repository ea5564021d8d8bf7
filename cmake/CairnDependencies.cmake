# All libraries come from the distribution; deploy/install-deps.sh has the list of packages. Targets for DEPS:
#   Threads::Threads  Boost::headers  capnp::static  leveldb::static  fmt::fmt  CLI11::CLI11  prometheus-cpp::core
#   OpenSSL::SSL  OpenSSL::Crypto  PkgConfig::ISAL  fuse3::static  raft::core  PkgConfig::ZSTD  PkgConfig::JEMALLOC
# Our own (common/runtime, common/base):  cairn::asio  cairn::json  cairn::fmt  cairn::allocator
#
# Programs built on Debian 12 run on later Debian and Ubuntu. Libraries that have another version there are linked
# statically, or compiled from their headers (fmt, toml++). The others have the same name and ABI everywhere.
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)

find_package(Boost 1.81 REQUIRED)
find_package(CapnProto 0.9 REQUIRED)
find_package(fmt REQUIRED)
find_path(CAIRN_TOML_HEADERS toml++/toml.h REQUIRED)
find_package(CLI11 REQUIRED)
find_package(prometheus-cpp REQUIRED COMPONENTS core)
find_package(OpenSSL 3 REQUIRED)

pkg_check_modules(ISAL REQUIRED IMPORTED_TARGET libisal)
pkg_check_modules(FUSE3 REQUIRED fuse3>=3.14)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)

pkg_check_modules(JEMALLOC REQUIRED IMPORTED_TARGET jemalloc)

# cairn_archives(TARGET HEADERS directory... ARCHIVES capnp kj): creates a target for libcapnp.a and libkj.a.
function(cairn_archives TARGET)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "HEADERS;ARCHIVES")
  add_library(${TARGET} INTERFACE IMPORTED)
  target_include_directories(${TARGET} INTERFACE ${arg_HEADERS})
  foreach(name IN LISTS arg_ARCHIVES)
    find_library(CAIRN_ARCHIVE_${name} NAMES "lib${name}.a" REQUIRED)
    target_link_libraries(${TARGET} INTERFACE "${CAIRN_ARCHIVE_${name}}")
  endforeach()
  target_link_libraries(${TARGET} INTERFACE Threads::Threads)
endfunction()
cairn_archives(capnp::static ARCHIVES capnp kj)
cairn_archives(fuse3::static HEADERS ${FUSE3_INCLUDE_DIRS} ARCHIVES fuse3)
# LevelDB is static so that Cairn can replace its slow checksum: see common/kv/leveldb_crc32c.cc.
cairn_archives(leveldb::static ARCHIVES leveldb snappy)

# Cairn uses private structs of libraft's core, so programs must run with exactly the version that they were built with.
# It is therefore linked statically, without the parts that need libuv. docs/decisions/015-libraft.md explains why Cairn
# does not use a later version.
pkg_check_modules(RAFT raft)
if(NOT RAFT_FOUND OR RAFT_VERSION VERSION_LESS 0.22.1 OR RAFT_VERSION VERSION_GREATER_EQUAL 0.23)
  set(raft_found "none")
  if(RAFT_FOUND)
    set(raft_found "${RAFT_VERSION}")
  endif()
  message(FATAL_ERROR
    "Cairn needs libraft 0.22.1 or a later 0.22, found: ${raft_found}.\n"
    "0.15 loses acknowledged entries, and 0.22.0 frees memory twice; do not build with them.\n"
    "Run deploy/install-deps.sh --build, which knows where the right one is for this system.")
endif()
cairn_archives(raft::core ARCHIVES raft)
# libraft's message at start may not fit into its buffer: see master/consensus/raft_core.c.
target_link_options(raft::core INTERFACE "LINKER:--wrap=__sprintf_chk")

if(CAIRN_TESTS)
  find_package(GTest)
  set(Python3_ROOT_DIR /usr)  # only Debian's Python has the modules that deploy/install-deps.sh installs
  find_package(Python3 3.10 COMPONENTS Interpreter)
  if(NOT GTest_FOUND OR NOT Python3_FOUND)
    message(STATUS "Tests are not built: GoogleTest or Python is missing (deploy/install-deps.sh --check)")
    set(CAIRN_TESTS OFF)
  endif()
endif()
if(CAIRN_BENCHMARKS)
  find_package(benchmark REQUIRED)
endif()
