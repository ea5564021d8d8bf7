add_subdirectory(store)
add_subdirectory(replication)
add_subdirectory(coding)
add_subdirectory(service)
add_subdirectory(agent)

# A complete chunkserver, for the program and the simulator.
cairn_library(chunkserver PART_OF chunk_services
  SOURCES
    disk_probation.cc
    server.cc
    servers_by_label.cc
  DEPS cairn::examine cairn::base cairn::chunk_agent cairn::chunk_replication cairn::chunk_service cairn::chunk_store cairn::http
    cairn::chunk_coding cairn::rpc cairn::runtime)
cairn_join_parts(chunk_services)

cairn_executable(cairn-chunkserver
  SOURCES
    main.cc
    program.cc
  DEPS cairn::chunkserver cairn::tls cairn::version CLI11::CLI11)
