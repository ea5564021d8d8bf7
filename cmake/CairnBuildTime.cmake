# What makes the build fast: batches of sources, no optimization for cold code, and precompiled headers. See
# docs/decisions/023-build-time.md.

# Whether the libraries are optimized.
if(CAIRN_SANITIZE OR NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(cairn_optimized ON)
else()
  set(cairn_optimized OFF)
endif()

# The memory that the compiler needs for the largest batch.
if(CAIRN_SANITIZE)
  set(cairn_compiler_mib 3500)
else()
  set(cairn_compiler_mib 2500)
endif()

# Runs no more compilers at a time than fit into the memory of the machine, or of its container.
function(cairn_limit_compilers)
  cmake_host_system_information(RESULT memory_mib QUERY TOTAL_PHYSICAL_MEMORY)
  if(EXISTS /sys/fs/cgroup/memory.max)
    file(STRINGS /sys/fs/cgroup/memory.max limit_bytes REGEX "^[0-9]+$")
    if(limit_bytes)
      math(EXPR limit_mib "${limit_bytes} >> 20")
      if(limit_mib LESS memory_mib)
        set(memory_mib ${limit_mib})
      endif()
    endif()
  endif()
  math(EXPR compilers "${memory_mib} / ${cairn_compiler_mib}")
  if(compilers LESS 1)
    set(compilers 1)
  endif()
  set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${compilers})
  set(CMAKE_JOB_POOL_COMPILE compilers PARENT_SCOPE)
endfunction()
if(CAIRN_BATCHES)
  cairn_limit_compilers()
endif()

# Combines C++ sources into one file that includes them, and sets SOURCES to the files to compile. CMake's own
# UNITY_BUILD writes absolute paths into such files, so a second clone would find nothing in ccache.
function(cairn_batch NAME)
  set(includes)
  set(units)
  foreach(source IN LISTS ARGN)
    cmake_path(ABSOLUTE_PATH source NORMALIZE)
    get_source_file_property(own_options "${source}" COMPILE_OPTIONS)
    cmake_path(RELATIVE_PATH source BASE_DIRECTORY "${PROJECT_SOURCE_DIR}" OUTPUT_VARIABLE relative)
    if(CAIRN_BATCHES AND source MATCHES "\\.cc$" AND NOT own_options AND NOT relative IN_LIST CAIRN_UNBATCHED
       AND NOT relative IN_LIST CAIRN_EDITED)
      string(APPEND includes "#include \"${relative}\"\n")
    else()
      list(APPEND units "${source}")
    endif()
  endforeach()
  if(includes)
    set(batch "${CMAKE_CURRENT_BINARY_DIR}/${NAME}.batch.cc")
    file(CONFIGURE OUTPUT "${batch}" CONTENT "${includes}" @ONLY)
    list(APPEND units "${batch}")
  endif()
  set(SOURCES ${units} PARENT_SCOPE)
endfunction()

# Appends to the list ARCHIVES our own static libraries that TARGET links, directly or not.
function(cairn_find_archives TARGET)
  get_target_property(libraries ${TARGET} LINK_LIBRARIES)
  get_target_property(for_users ${TARGET} INTERFACE_LINK_LIBRARIES)
  list(APPEND libraries ${for_users})
  list(FILTER libraries INCLUDE REGEX "^cairn::")
  foreach(library IN LISTS libraries)
    if(NOT library IN_LIST ARCHIVES)
      get_target_property(type ${library} TYPE)
      if(type STREQUAL "STATIC_LIBRARY")
        list(APPEND ARCHIVES ${library})
      endif()
      cairn_find_archives(${library})
    endif()
  endforeach()
  set(ARCHIVES ${ARCHIVES} PARENT_SCOPE)
endfunction()

# Compiles a program's own sources without optimization, which takes half the time. The linker keeps the first copy of
# each inline function, such as a method of std::vector, so the optimized libraries must come first. Among them, the
# instrumented ones come first.
function(cairn_unoptimized PROGRAM)
  if(cairn_optimized)
    target_compile_options(${PROGRAM} PRIVATE -O0)
    set(ARCHIVES)
    cairn_find_archives(${PROGRAM})
    get_property(cold GLOBAL PROPERTY CAIRN_COLD_LIBRARIES)
    list(REMOVE_ITEM ARCHIVES ${cold} "")
    foreach(archive IN LISTS ARCHIVES)
      get_target_property(instrumented ${archive} WITH_SANITIZER)
      if(NOT instrumented)
        list(REMOVE_ITEM ARCHIVES ${archive})
        list(APPEND ARCHIVES ${archive})
      endif()
    endforeach()
    list(TRANSFORM ARCHIVES REPLACE "(.+)" "$<TARGET_FILE:\\1>")
    target_link_options(${PROGRAM} PRIVATE LINKER:--whole-archive ${ARCHIVES} LINKER:--no-whole-archive)
  endif()
endfunction()

# Compiles the library NAME without optimization, and therefore without the precompiled headers. Programs link it after
# their own objects, so its copies of inline functions never replace optimized ones. The preset asan does not instrument it.
function(cairn_cold_library NAME)
  if(cairn_optimized)
    target_compile_options(cairn_${NAME} PRIVATE -O0)
    set_target_properties(cairn_${NAME} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
    set_property(GLOBAL APPEND PROPERTY CAIRN_COLD_LIBRARIES cairn::${NAME})
  endif()
  cairn_instrument(OFF)
  set_target_properties(cairn_${NAME} PROPERTIES WITH_SANITIZER ${CAIRN_WITH_SANITIZER})
endfunction()

# The headers that nearly every source needs. Many belong to common/, which therefore is compiled without them.
set(cairn_product_headers
  algorithm chrono deque filesystem functional map ranges set unordered_map unordered_set
  boost/unordered/unordered_flat_map.hpp fmt/format.h
  common/base/log.h common/base/metrics.h common/rpc/rpc_typed.h common/runtime/sync.h common/runtime/task_group.h
  common/runtime/world.h)
set(cairn_tests_headers ${cairn_product_headers} gmock/gmock.h common/sim/sim_world.h)

# By default, CMake marks them as system headers. The compiler would neither warn in them, nor notice their changes.
set(CMAKE_PCH_PROLOGUE "")
if(cairn_gcc)
  # Lists the precompiled headers among the dependencies of each source. GCC crashes if it gets this option without -MD.
  string(APPEND CMAKE_DEPFILE_FLAGS_CXX " -fpch-deps")
else()
  # By default, CMake also passes the absolute path of their list, which ccache would compare.
  set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
endif()

# Creates the target `owner`, which precompiles the headers of a KIND.
function(cairn_precompile owner KIND CAIRN_WITH_SANITIZER)
  file(CONFIGURE OUTPUT "${PROJECT_BINARY_DIR}/empty.cc" CONTENT "")
  add_library(${owner} OBJECT EXCLUDE_FROM_ALL "${PROJECT_BINARY_DIR}/empty.cc")
  target_link_libraries(${owner} PRIVATE cairn::messages cairn_warnings)
  if(KIND STREQUAL "tests")
    target_link_libraries(${owner} PRIVATE GTest::gmock)
    target_compile_options(${owner} PRIVATE $<$<BOOL:${cairn_optimized}>:-O0>)
  endif()
  foreach(header IN LISTS cairn_${KIND}_headers)
    target_precompile_headers(${owner} PRIVATE "<${header}>")
  endforeach()
  # The result contains absolute paths, so each clone makes its own, and ccache must not compare it. Instead ccache
  # compares this constant file, and the headers themselves: the compiler lists them as dependencies of each source.
  set_target_properties(${owner} PROPERTIES CXX_COMPILER_LAUNCHER "${cairn_fast_compiler}")
  file(CONFIGURE OUTPUT "${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${owner}.dir/cmake_pch.hxx${CMAKE_PCH_EXTENSION}.sum"
       CONTENT "${KIND}")
endfunction()

# Makes TARGET use the precompiled headers of a KIND: product or tests.
function(cairn_use_precompiled TARGET KIND)
  cmake_path(RELATIVE_PATH CMAKE_CURRENT_SOURCE_DIR BASE_DIRECTORY "${PROJECT_SOURCE_DIR}" OUTPUT_VARIABLE directory)
  if(NOT CAIRN_PRECOMPILE OR directory MATCHES "^common")
    return()
  endif()
  # ccache compares the path of the precompiled header, so every preset creates the plain one in the same directory.
  if(NOT TARGET cairn_${KIND}_headers)
    cairn_precompile(cairn_${KIND}_headers ${KIND} OFF)
    if(CAIRN_SANITIZE)
      cairn_precompile(cairn_instrumented_${KIND}_headers ${KIND} ON)
    endif()
  endif()
  if(CAIRN_WITH_SANITIZER)
    target_precompile_headers(${TARGET} REUSE_FROM cairn_instrumented_${KIND}_headers)
  else()
    target_precompile_headers(${TARGET} REUSE_FROM cairn_${KIND}_headers)
  endif()
endfunction()
