# Programs for the scripts here: one writes the state of a large cluster, and the other plays its chunkservers and mounts.
add_executable(scale_state scale_state.cc)
target_link_libraries(scale_state PRIVATE cairn::master_restore CLI11::CLI11 cairn_warnings)

add_executable(scale_load played_mount.cc played_server.cc requests.cc scale_load.cc)
target_link_libraries(scale_load PRIVATE cairn::client cairn::tls CLI11::CLI11 cairn_warnings)

add_executable(many_disks many_disks.cc)
target_link_libraries(many_disks PRIVATE cairn::chunk_store CLI11::CLI11 cairn_warnings)

set_target_properties(scale_state scale_load many_disks PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bench")
