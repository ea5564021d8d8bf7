# Cross-compiles for arm64 on x86-64, with the packages that `libraries.py arm64` has unpacked. One clang compiles for
# all processors, so this preset needs no second GCC, only its libraries.
set(CMAKE_C_COMPILER clang-22)
set(CMAKE_CXX_COMPILER clang++-22)
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_C_COMPILER_TARGET aarch64-linux-gnu)
set(CMAKE_CXX_COMPILER_TARGET aarch64-linux-gnu)
set(CMAKE_EXE_LINKER_FLAGS_INIT -fuse-ld=lld)

get_filename_component(CMAKE_SYSROOT "${CMAKE_CURRENT_LIST_DIR}/../../build/portable-libraries/arm64/debian" ABSOLUTE)
if(NOT EXISTS "${CMAKE_SYSROOT}")
  message(FATAL_ERROR "The libraries for arm64 are missing: run 'python3 deploy/portable/libraries.py arm64'")
endif()
cmake_path(REPLACE_FILENAME CMAKE_SYSROOT conda OUTPUT_VARIABLE cairn_conda)
file(GLOB cairn_gcc_directory "${cairn_conda}/lib/gcc/aarch64-conda-linux-gnu/*")
set(CMAKE_C_FLAGS_INIT "--gcc-install-dir=${cairn_gcc_directory}")
set(CMAKE_CXX_FLAGS_INIT "${CMAKE_C_FLAGS_INIT}")
set(FOUND_LIBATOMIC ON)  # Cap'n Proto's package looks for this library, which Cairn does not link
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind LIBRARY INCLUDE PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(ENV{PKG_CONFIG_SYSROOT_DIR} "${CMAKE_SYSROOT}")
set(ENV{PKG_CONFIG_LIBDIR} "${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig")

# These run on this machine.
set(CAPNP_EXECUTABLE /usr/bin/capnp CACHE FILEPATH "")
set(CAPNPC_CXX_EXECUTABLE /usr/bin/capnpc-c++ CACHE FILEPATH "")
set(CAIRN_COMPILER_ALLOCATOR /usr/lib/x86_64-linux-gnu/libjemalloc.so CACHE FILEPATH "")
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -L "${CMAKE_SYSROOT}")
