# The toolchain of the preset fuzz: clang, with the standard library of the GCC that builds the other presets.
set(CMAKE_C_COMPILER clang-22)
set(CMAKE_CXX_COMPILER clang++-22)

find_program(CAIRN_GCC NAMES g++-16 g++ REQUIRED)
execute_process(COMMAND "${CAIRN_GCC}" -print-libgcc-file-name OUTPUT_VARIABLE cairn_libgcc COMMAND_ERROR_IS_FATAL ANY)
cmake_path(GET cairn_libgcc PARENT_PATH cairn_gcc_directory)
set(CMAKE_CXX_FLAGS_INIT "--gcc-install-dir=${cairn_gcc_directory}")
