# cairn_capnp() links this: Cap'n Proto 0.9.2 needs this header before all others to compile with clang.
add_library(cairn_kj_fix STATIC kj_fix.cc)
target_include_directories(cairn_kj_fix PUBLIC "${PROJECT_SOURCE_DIR}")
target_compile_options(cairn_kj_fix PUBLIC
  "$<$<COMPILE_LANGUAGE:CXX>:SHELL:-include \"${PROJECT_SOURCE_DIR}/common/proto/kj_fix.h\">")
target_link_libraries(cairn_kj_fix PUBLIC capnp::static)
add_library(cairn::kj_fix ALIAS cairn_kj_fix)

cairn_capnp(schemas types.capnp trees.capnp meta.capnp sessions.capnp chunk.capnp control.capnp admin.capnp)

# Writes the functions that copy fields between wire types and plain types.
add_executable(cairn_codec_generator codec_generator.cc)
set_target_properties(cairn_codec_generator PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}")
target_link_libraries(cairn_codec_generator PRIVATE cairn::kj_fix cairn::fmt cairn_warnings)
get_target_property(schemas cairn_schemas CAIRN_SCHEMAS)
set(structs "${CAIRN_GENERATED_DIR}/common/proto/codec_structs.h")
add_custom_command(
  OUTPUT "${structs}"
  COMMAND "${CMAKE_COMMAND}" -E make_directory "${CAIRN_GENERATED_DIR}/common/proto"
  COMMAND "${CAPNP_EXECUTABLE}" compile "-o$<TARGET_FILE:cairn_codec_generator>:${CAIRN_GENERATED_DIR}"
          "--src-prefix=${PROJECT_SOURCE_DIR}" "-I${PROJECT_SOURCE_DIR}" ${schemas}
  DEPENDS cairn_codec_generator ${schemas}
  COMMENT "codec_structs.h"
  VERBATIM)

# Cap'n Proto is an implementation detail: targets that link cairn::proto see only plain types and codec.h.
cairn_library(proto
  SOURCES codec.cc codec_wire.cc "${structs}"
  DEPS cairn::base
  PRIVATE_DEPS cairn::schemas)
