# Programs that the scripts in this directory run against a cluster.
add_executable(mutation_bench mutation_bench.cc)
set_target_properties(mutation_bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bench")
target_link_libraries(mutation_bench PRIVATE cairn::client cairn::tls CLI11::CLI11 cairn_warnings)

# ceilings.py compiles fast_hardware/delay_line.cc itself.
