# cairn-csi, the driver for Kubernetes (docs/decisions/037-kubernetes.md). It is built only if gRPC is installed
# (deploy/install-deps.sh --csi).
find_program(CAIRN_PROTOC protoc)
find_program(CAIRN_GRPC_PLUGIN grpc_cpp_plugin)
# Each call of pkg-config takes seconds for gRPC, and pkg_check_modules() would make twenty. gRPC does not name re2,
# which needs more of Abseil.
execute_process(COMMAND "${PKG_CONFIG_EXECUTABLE}" --static --libs-only-l grpc++ protobuf re2
                OUTPUT_VARIABLE grpc_libraries ERROR_QUIET)
separate_arguments(grpc_libraries UNIX_COMMAND "${grpc_libraries}")
if(NOT grpc_libraries OR NOT CAIRN_PROTOC OR NOT CAIRN_GRPC_PLUGIN)
  return()
endif()

# Static, like the other libraries whose versions differ between Debian's releases (CairnDependencies.cmake).
list(TRANSFORM grpc_libraries REPLACE "^-l" "" OUTPUT_VARIABLE archives)
list(APPEND archives cares)
list(REMOVE_DUPLICATES archives)
list(REMOVE_ITEM archives ssl crypto z m rt dl pthread atomic)
cairn_archives(grpc::static ARCHIVES ${archives})
target_link_libraries(grpc::static INTERFACE OpenSSL::SSL z)
target_compile_options(grpc::static INTERFACE -Wno-cpp)  # Abseil includes <ciso646>, which has a #warning

set(generated)
foreach(schema csi registration)
  set(stem "${CAIRN_GENERATED_DIR}/fs/csi/${schema}")
  set(outputs "${stem}.pb.h" "${stem}.pb.cc" "${stem}.grpc.pb.h" "${stem}.grpc.pb.cc")
  add_custom_command(
    OUTPUT ${outputs}
    COMMAND "${CMAKE_COMMAND}" -E make_directory "${CAIRN_GENERATED_DIR}"
    COMMAND "${CAIRN_PROTOC}" "-I${PROJECT_SOURCE_DIR}" "--cpp_out=${CAIRN_GENERATED_DIR}"
            "--grpc_out=${CAIRN_GENERATED_DIR}" "--plugin=protoc-gen-grpc=${CAIRN_GRPC_PLUGIN}"
            "${CMAKE_CURRENT_SOURCE_DIR}/${schema}.proto"
    DEPENDS ${schema}.proto
    COMMENT "protoc fs/csi/${schema}.proto"
    VERBATIM)
  list(APPEND generated ${outputs})
endforeach()
# One batch, as in cairn_batch(). registration.pb.cc stays out: its static variables have the names of those of csi.pb.cc.
set(batched fs/csi/csi.pb.cc fs/csi/csi.grpc.pb.cc fs/csi/registration.grpc.pb.cc)
list(TRANSFORM batched REPLACE "(.+)" "#include <\\1>" OUTPUT_VARIABLE includes)
list(JOIN includes "\n" includes)
file(CONFIGURE OUTPUT protocol.cc CONTENT "${includes}\n" @ONLY)
list(TRANSFORM batched PREPEND "${CAIRN_GENERATED_DIR}/")
set_source_files_properties(${batched} PROPERTIES HEADER_FILE_ONLY ON)
add_library(cairn_csi_protocol STATIC ${generated} "${CMAKE_CURRENT_BINARY_DIR}/protocol.cc")
target_include_directories(cairn_csi_protocol SYSTEM PUBLIC "${CAIRN_GENERATED_DIR}")
# clang-tidy takes the options for the sources in this directory from this library.
target_include_directories(cairn_csi_protocol PRIVATE "${PROJECT_SOURCE_DIR}")
target_link_libraries(cairn_csi_protocol PUBLIC grpc::static)
add_library(cairn::csi_protocol ALIAS cairn_csi_protocol)
cairn_cold_library(csi_protocol)

cairn_executable(cairn-csi
  SOURCES
    controller/class_parameters.cc
    controller/reaper.cc
    controller/snapshots.cc
    controller/volume_directory.cc
    controller/volumes.cc
    grpc/capabilities.cc
    grpc/controller_service.cc
    grpc/identity_service.cc
    grpc/node_service.cc
    grpc/registration_service.cc
    grpc/status.cc
    layout.cc
    main.cc
    node/bind_mount.cc
    node/claim_lock.cc
    node/group_acls.cc
    node/node_volumes.cc
    node/unused_claims.cc
    node/volume_claims.cc
    node/volume_group.cc
    operation_locks.cc
  DEPS cairn::csi_protocol cairn::admin cairn::json cairn::runtime cairn::base cairn::version CLI11::CLI11)

# An installation without this program is complete, so it has its own component.
get_property(programs GLOBAL PROPERTY CAIRN_PROGRAMS)
list(REMOVE_ITEM programs cairn-csi)
set_property(GLOBAL PROPERTY CAIRN_PROGRAMS ${programs})
include(GNUInstallDirs)
install(TARGETS cairn-csi RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" COMPONENT csi EXCLUDE_FROM_ALL)
