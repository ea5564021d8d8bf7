# Links the programs with their own loader, $CAIRN_HOST_LOADER, and their own libraries. inside.sh passes this file as
# CMAKE_PROJECT_INCLUDE. The build's code generator runs in the container, so it is linked as usual.
function(cairn_link_for_host)
  add_library(cairn_for_host OBJECT deploy/builder/builtin_names.c deploy/portable/static_openssl.c)

  # The file keeps CMake and the shell from interpreting the paths. Unlike RUNPATH, RPATH also applies to the libraries'
  # own dependencies, and comes before LD_LIBRARY_PATH.
  string(REGEX REPLACE "[\\\"]" "\\\\\\0" loader "$ENV{CAIRN_HOST_LOADER}")
  set(options "${PROJECT_BINARY_DIR}/for_host.options")
  file(CONFIGURE OUTPUT "${options}" @ONLY
       CONTENT [[-Xlinker "--dynamic-linker=@loader@" -Wl,--disable-new-dtags,-rpath,$ORIGIN/../lib]])

  foreach(program cairn cairn-master cairn-chunkserver)
    target_link_libraries(${program} PRIVATE cairn_for_host)
    target_link_options(${program} PRIVATE "@${options}")
    set_property(TARGET ${program} APPEND PROPERTY LINK_DEPENDS "${options}")
  endforeach()
endfunction()

cmake_language(DEFER CALL cairn_link_for_host)
