# The version string, linked only into programs: a commit changes this library and relinks the programs, nothing else.
set(version_source "${CAIRN_GENERATED_DIR}/common/base/version.cc")
add_custom_target(cairn_write_version
  COMMAND "${CMAKE_COMMAND}" "-DSOURCE=${PROJECT_SOURCE_DIR}" "-DRELEASE=${PROJECT_VERSION}" "-DVERSION=${CAIRN_VERSION}"
          "-DOUTPUT=${version_source}" -P "${PROJECT_SOURCE_DIR}/cmake/WriteVersion.cmake"
  BYPRODUCTS "${version_source}"
  VERBATIM)
add_library(cairn_version STATIC "${version_source}")
add_dependencies(cairn_version cairn_write_version)
target_include_directories(cairn_version PUBLIC "${PROJECT_SOURCE_DIR}")
add_library(cairn::version ALIAS cairn_version)

# Boost.JSON, built once.
add_library(cairn_json STATIC json_impl.cc)
target_link_libraries(cairn_json PUBLIC Boost::headers)
add_library(cairn::json ALIAS cairn_json)

# fmt, built once.
add_library(cairn_fmt STATIC fmt_impl.cc)
add_library(cairn::fmt ALIAS cairn_fmt)

# std::string, built once with optimization.
add_library(cairn_string STATIC string_impl.cc)
add_library(cairn::string ALIAS cairn_string)

# jemalloc and its settings, for programs. glibc's malloc takes a fifth of a master's CPU time, and returns memory to
# the system so early that many writes cause page faults. Sanitizers bring their own allocator.
add_library(cairn_allocator INTERFACE)
add_library(cairn::allocator ALIAS cairn_allocator)
if(NOT CAIRN_SANITIZE)
  target_sources(cairn_allocator INTERFACE ${CMAKE_CURRENT_SOURCE_DIR}/allocator.cc)
  target_link_libraries(cairn_allocator INTERFACE PkgConfig::JEMALLOC)
endif()

# Results, errors, ids, units, bytes, checksums, logging, configuration, metrics.
cairn_library(base
  SOURCES
    buffer.cc
    build_info.cc
    bytes.cc
    capability.cc
    check.cc
    config.cc
    crc32c.cc
    edit_distance.cc
    error.cc
    error_from_text.cc
    error_words.cc
    ids.cc
    log.cc
    log_file.cc
    metrics.cc
    printable.cc
    quantity.cc
    random.cc
    sha256.cc
    shell_word.cc
    wait.cc
  DEPS cairn::fmt cairn::string
  PRIVATE_DEPS Boost::headers OpenSSL::Crypto PkgConfig::ISAL prometheus-cpp::core Threads::Threads)
target_compile_definitions(cairn_base PRIVATE TOML_HEADER_ONLY=1)
cairn_decoder(cairn_base)
