# Writes the source file with the version:
#   cmake -DSOURCE=... -DRELEASE=0.4.0 [-DVERSION=...] -DOUTPUT=... -P WriteVersion.cmake
#
# VERSION is used unchanged. Without it, the version is RELEASE with the commit and its time, as in
# 0.4.0+git20240501.120000.1a2b3c4, if SOURCE is a clone. Later commits have later versions, also for dpkg.
if(NOT VERSION)
  set(VERSION "${RELEASE}")
  find_program(GIT git)
  if(GIT AND EXISTS "${SOURCE}/.git")
    # Allows root to build another user's clone.
    set(git "${CMAKE_COMMAND}" -E env TZ=UTC "${GIT}" --no-optional-locks -c "safe.directory=${SOURCE}" -C "${SOURCE}")
    execute_process(COMMAND ${git} log -1 --format=%cd.%h --date=format-local:%Y%m%d.%H%M%S
                    OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
    # A measurement of the programs rewrites these two pages.
    execute_process(COMMAND ${git} status --porcelain --untracked-files=no -- . :!README.md :!bench/results.md
                    OUTPUT_VARIABLE changed ERROR_QUIET)
    if(commit)
      string(APPEND VERSION "+git${commit}")
    endif()
    if(changed)
      string(APPEND VERSION ".changed")
    endif()
  endif()
endif()

set(text "#include \"common/base/version.h\"\n\nstd::string_view cairn::version() {\n  return \"${VERSION}\";\n}\n")
set(before "")
if(EXISTS "${OUTPUT}")
  file(READ "${OUTPUT}" before)
endif()
if(NOT text STREQUAL before)
  file(WRITE "${OUTPUT}" "${text}")
endif()
