# Functions for the CMakeLists.txt of every directory. They list all sources: tests/layering fails if a source file is
# not in the build.
#
#   cairn_library(base SOURCES error.cc ... DEPS cairn::proto Boost::headers ...)
#       Static library cairn_base with the alias cairn::base; an interface library if it has no SOURCES. DEPS are
#       public, PRIVATE_DEPS are not. Includes start at the root of the repository: "common/base/result.h".
#   cairn_library(locks PART_OF rules SOURCES ... DEPS ...), and after all parts: cairn_join_parts(rules)
#       For small libraries, because each batch costs seconds. cairn::locks then links the one library cairn_rules.
#   cairn_executable(cairn-master SOURCES main.cc DEPS ...)
#       <build>/bin/cairn-master. Its own sources are not optimized: code whose speed matters belongs into a library.
#   cairn_capnp(proto types.capnp meta.capnp IMPORTS cairn::other_schemas)
#       Library cairn_proto with generated code: #include "common/proto/meta.capnp.h". Schemas import each other as
#       "/common/proto/types.capnp". Other code in the directory needs a cairn_library with another name.
#   cairn_benchmark(rpc_bench SOURCES rpc_bench.cc DEPS ...)
#       Google Benchmark.
#
# The sources of a target are compiled as one file (CairnBuildTime.cmake), so the names in them must differ. For tests,
# see CairnTests.cmake.

set(CAIRN_GENERATED_DIR "${PROJECT_BINARY_DIR}/generated")

function(cairn_library NAME)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "PART_OF" "SOURCES;DEPS;PRIVATE_DEPS")
  cairn_refuse_unknown(cairn_library)
  if(arg_PART_OF)
    list(TRANSFORM arg_SOURCES PREPEND "${CMAKE_CURRENT_SOURCE_DIR}/")
    set(arg_PARTS cairn::${NAME})
    foreach(kind IN ITEMS PARTS SOURCES DEPS PRIVATE_DEPS)
      set_property(GLOBAL APPEND PROPERTY CAIRN_${arg_PART_OF}_${kind} ${arg_${kind}})
    endforeach()
    add_library(cairn_${NAME} INTERFACE)
    target_link_libraries(cairn_${NAME} INTERFACE cairn::${arg_PART_OF})
  elseif(arg_SOURCES)
    cairn_batch(${NAME} ${arg_SOURCES})
    add_library(cairn_${NAME} STATIC ${SOURCES})
    target_include_directories(cairn_${NAME} PUBLIC "${PROJECT_SOURCE_DIR}" "${CAIRN_GENERATED_DIR}")
    target_link_libraries(cairn_${NAME} PUBLIC ${arg_DEPS} PRIVATE ${arg_PRIVATE_DEPS} cairn_warnings)
    cairn_use_precompiled(cairn_${NAME} product)
  else()
    add_library(cairn_${NAME} INTERFACE)
    target_include_directories(cairn_${NAME} INTERFACE "${PROJECT_SOURCE_DIR}" "${CAIRN_GENERATED_DIR}")
    target_link_libraries(cairn_${NAME} INTERFACE ${arg_DEPS})
  endif()
  add_library(cairn::${NAME} ALIAS cairn_${NAME})
endfunction()

function(cairn_join_parts NAME)
  foreach(kind IN ITEMS PARTS SOURCES DEPS PRIVATE_DEPS)
    get_property(${kind} GLOBAL PROPERTY CAIRN_${NAME}_${kind})
  endforeach()
  list(REMOVE_ITEM DEPS ${PARTS})
  cairn_library(${NAME} SOURCES ${SOURCES} DEPS ${DEPS} PRIVATE_DEPS ${PRIVATE_DEPS})
endfunction()

function(cairn_executable NAME)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;DEPS")
  cairn_refuse_unknown(cairn_executable)
  cairn_batch(${NAME} ${arg_SOURCES})
  add_executable(${NAME} ${SOURCES})
  target_include_directories(${NAME} PRIVATE "${PROJECT_SOURCE_DIR}" "${CAIRN_GENERATED_DIR}")
  target_link_libraries(${NAME} PRIVATE ${arg_DEPS} cairn::allocator cairn_warnings)
  if(NOT cairn_optimized)  # otherwise the headers are precompiled with optimization
    cairn_use_precompiled(${NAME} product)
  endif()
  cairn_unoptimized(${NAME})
  set_property(GLOBAL APPEND PROPERTY CAIRN_PROGRAMS ${NAME})
endfunction()

function(cairn_capnp NAME)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "IMPORTS")
  set(schemas)
  foreach(file IN LISTS arg_UNPARSED_ARGUMENTS)
    cmake_path(ABSOLUTE_PATH file NORMALIZE OUTPUT_VARIABLE absolute)
    list(APPEND schemas "${absolute}")
  endforeach()
  set(sources)
  foreach(schema IN LISTS schemas)
    cmake_path(RELATIVE_PATH schema BASE_DIRECTORY "${PROJECT_SOURCE_DIR}" OUTPUT_VARIABLE relative)
    set(output "${CAIRN_GENERATED_DIR}/${relative}")
    add_custom_command(
      OUTPUT "${output}.h" "${output}.c++"
      COMMAND "${CMAKE_COMMAND}" -E make_directory "${CAIRN_GENERATED_DIR}"
      COMMAND "${CAPNP_EXECUTABLE}" compile "-o${CAPNPC_CXX_EXECUTABLE}:${CAIRN_GENERATED_DIR}"
              "--src-prefix=${PROJECT_SOURCE_DIR}" "-I${PROJECT_SOURCE_DIR}" "${schema}"
      # capnp does not report which schemas a schema imports, so each depends on all schemas of its library and of
      # imported libraries.
      DEPENDS ${schemas} "$<TARGET_GENEX_EVAL:cairn_${NAME},$<TARGET_PROPERTY:cairn_${NAME},CAIRN_IMPORTED_SCHEMAS>>"
      COMMENT "capnp ${relative}"
      VERBATIM)
    list(APPEND sources "${output}.c++" "${output}.h")
  endforeach()
  add_library(cairn_${NAME} STATIC ${sources})
  set(imported)
  foreach(import IN LISTS arg_IMPORTS)
    list(APPEND imported "$<TARGET_PROPERTY:${import},CAIRN_SCHEMAS>")
  endforeach()
  set_target_properties(cairn_${NAME} PROPERTIES CAIRN_SCHEMAS "${schemas}" CAIRN_IMPORTED_SCHEMAS "${imported}")
  target_include_directories(cairn_${NAME} SYSTEM PUBLIC "${CAIRN_GENERATED_DIR}")
  target_include_directories(cairn_${NAME} PUBLIC "${PROJECT_SOURCE_DIR}")
  target_link_libraries(cairn_${NAME} PUBLIC cairn::kj_fix ${arg_IMPORTS})
  add_library(cairn::${NAME} ALIAS cairn_${NAME})
endfunction()

function(cairn_benchmark NAME)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;DEPS")
  cairn_refuse_unknown(cairn_benchmark)
  add_executable(${NAME} ${arg_SOURCES})
  set_target_properties(${NAME} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bench")
  target_include_directories(${NAME} PRIVATE "${PROJECT_SOURCE_DIR}" "${CAIRN_GENERATED_DIR}")
  target_link_libraries(${NAME} PRIVATE ${arg_DEPS} cairn_warnings benchmark::benchmark_main)
endfunction()

macro(cairn_refuse_unknown FUNCTION)
  if(arg_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "${FUNCTION}: what is '${arg_UNPARSED_ARGUMENTS}'?")
  endif()
endmacro()
