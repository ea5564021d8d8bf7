# The toolchain of most presets. Where the default GCC is older, version 16 has its number in its name.
find_program(CMAKE_C_COMPILER NAMES gcc-16 gcc REQUIRED)
find_program(CMAKE_CXX_COMPILER NAMES g++-16 g++ REQUIRED)
