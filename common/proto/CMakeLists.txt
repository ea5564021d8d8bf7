# cairn_capnp() links this: Cap'n Proto 0.9.2 needs this header before all others to compile as C++23.
add_library(cairn_kj_fix STATIC kj_fix.cc)
target_include_directories(cairn_kj_fix PUBLIC "${PROJECT_SOURCE_DIR}")
target_compile_options(cairn_kj_fix PUBLIC
  "$<$<COMPILE_LANGUAGE:CXX>:SHELL:-include \"${PROJECT_SOURCE_DIR}/common/proto/kj_fix.h\">")
target_link_libraries(cairn_kj_fix PUBLIC capnp::static)
add_library(cairn::kj_fix ALIAS cairn_kj_fix)

# A schema follows those that it imports, because the plain types are defined in this order.
cairn_capnp(schemas events.capnp
  types.capnp trees.capnp mirror.capnp change_lists.capnp changes.capnp meta.capnp activity.capnp sessions.capnp
  chunk.capnp survival.capnp cold.capnp control.capnp admin.capnp)

# Writes the plain types, and the functions that convert them.
cairn_instrument(OFF)
cairn_batch(generator generator/main.cc generator/schemas.cc generator/write_codecs.cc generator/write_structs.cc)
add_executable(cairn_generator ${SOURCES})
cairn_instrument(ON)
set_target_properties(cairn_generator PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}")
target_link_libraries(cairn_generator PRIVATE cairn::kj_fix cairn::fmt cairn_warnings)
target_compile_options(cairn_generator PRIVATE -O0)
set(generator "$<TARGET_FILE:cairn_generator>")
if(CMAKE_CROSSCOMPILING)  # capnp starts a plugin without arguments
  list(JOIN CMAKE_CROSSCOMPILING_EMULATOR "' '" emulator)
  file(GENERATE OUTPUT emulated_generator CONTENT "#!/bin/sh\nexec '${emulator}' '${generator}'\n"
       FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
  set(generator "${CMAKE_CURRENT_BINARY_DIR}/emulated_generator")
endif()
get_target_property(schemas cairn_schemas CAIRN_SCHEMAS)
set(generated message_structs.h codec_structs.h)
list(TRANSFORM generated PREPEND "${CAIRN_GENERATED_DIR}/common/proto/")
add_custom_command(
  OUTPUT ${generated}
  COMMAND "${CMAKE_COMMAND}" -E make_directory "${CAIRN_GENERATED_DIR}/common/proto"
  COMMAND "${CAPNP_EXECUTABLE}" compile "-o${generator}:${CAIRN_GENERATED_DIR}"
          "--src-prefix=${PROJECT_SOURCE_DIR}" "-I${PROJECT_SOURCE_DIR}" ${schemas}
  DEPENDS cairn_generator ${schemas}
  COMMENT "message_structs.h, codec_structs.h"
  VERBATIM)
add_custom_target(cairn_generated DEPENDS ${generated})

# The plain types and the warnings, for pure code.
cairn_library(messages SOURCES warnings.cc DEPS cairn::base)
add_dependencies(cairn_messages cairn_generated)

# Cap'n Proto is an implementation detail: targets that link cairn::proto see only plain types and codec.h.
cairn_library(proto
  SOURCES codec.cc codec_wire.cc
  DEPS cairn::messages
  PRIVATE_DEPS cairn::schemas)
cairn_decoder(cairn_proto)
