# Builds again after an upgrade of the compiler or of a library.
#
# An installed file keeps the time at which its package was built, so Ninja does not notice that the file has changed.
# Programs would keep an old static library, and the compiler would refuse its own precompiled headers. So an upgrade
# removes all objects. ccache then returns those that the upgrade has not affected.
function(cairn_notice_upgraded_packages)
  execute_process(COMMAND dpkg-query --show "*-dev" "clang-2?" "lld-2?" capnproto "protobuf-compiler*"
                  OUTPUT_VARIABLE listed ERROR_QUIET)
  string(REGEX MATCHALL "[^\n\t]+\t[^\n]+" installed "${listed}")  # only installed packages have a version
  if(NOT installed)
    return()
  endif()
  # The compiler need not come from a package. CMake asks for its version only once.
  execute_process(COMMAND "${CMAKE_CXX_COMPILER}" --version OUTPUT_VARIABLE compiler)
  string(SHA1 compiler "${compiler}")
  list(APPEND installed "compiler\t${compiler}")

  set(record "${PROJECT_BINARY_DIR}/packages.txt")
  set(replaced unknown)
  if(EXISTS "${record}")
    file(STRINGS "${record}" replaced)
    list(REMOVE_ITEM replaced ${installed})  # additional packages change nothing
  endif()
  if(replaced)
    string(REGEX REPLACE "[][*?]" "[\\0]" build "${PROJECT_BINARY_DIR}")
    file(GLOB_RECURSE outdated "${build}/*.o" "${build}/*.[gp]ch" "${build}/generated/*")
    file(REMOVE ${outdated} "${record}")
  endif()
  list(JOIN installed "\n" lines)
  file(WRITE "${record}" "${lines}\n")

  # A plain call of Ninja must get here, too.
  set(database /var/lib/dpkg)
  if(DEFINED ENV{DPKG_ADMINDIR})
    set(database "$ENV{DPKG_ADMINDIR}")
  endif()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${database}/status")
endfunction()

cairn_notice_upgraded_packages()
