# The sanitizers' flags, and which targets get them. See docs/decisions/047-test-tiers.md.
#
# The preset asan compiles the tests' own code exactly as the preset release does, so ccache already has those objects.
# The presets ubsan and tsan instrument everything.

# A new target is instrumented if this variable is on.
if(CAIRN_SANITIZE)
  set(CAIRN_WITH_SANITIZER ON)
else()
  set(CAIRN_WITH_SANITIZER OFF)
endif()
define_property(TARGET PROPERTY WITH_SANITIZER INITIALIZE_FROM_VARIABLE CAIRN_WITH_SANITIZER)

# Sets whether the preset asan instruments the following targets of this directory and its subdirectories.
macro(cairn_instrument ON_OR_OFF)
  if(CAIRN_SANITIZE STREQUAL "address")
    set(CAIRN_WITH_SANITIZER ${ON_OR_OFF})
  endif()
endmacro()

# vptr checks need the type information of third-party classes, which Debian's LevelDB is built without.
set(cairn_impossible_checks -fno-sanitize=vptr $<$<CXX_COMPILER_ID:Clang>:-fno-sanitize=function>)

# Marks a target that decodes bytes from a disk or the network. Misaligned reads and overflows arise there, so the
# preset asan adds UndefinedBehaviorSanitizer.
function(cairn_decoder TARGET)
  if(CAIRN_SANITIZE STREQUAL "address")
    target_compile_options(${TARGET} PRIVATE -fsanitize=undefined ${cairn_impossible_checks})
  endif()
endfunction()

if(CAIRN_SANITIZE)
  set(cairn_sanitize_flags "-fsanitize=${CAIRN_SANITIZE}" -fno-omit-frame-pointer -fno-sanitize-recover=all)
  if(CAIRN_SANITIZE MATCHES "undefined")
    list(APPEND cairn_sanitize_flags ${cairn_impossible_checks})
  endif()
  add_link_options(${cairn_sanitize_flags})
  if(cairn_gcc)  # the shared runtimes are slower, and refuse the libraries that tests preload
    add_link_options(-static-libasan -static-libubsan -static-libtsan)
  endif()
  if(cairn_gcc AND CAIRN_SANITIZE STREQUAL "thread")
    add_compile_options(-Wno-tsan)  # Asio has fences, which ThreadSanitizer ignores
  endif()
  if(CAIRN_SANITIZE STREQUAL "address")
    add_link_options(-fsanitize=undefined)  # for the decoders
    list(APPEND cairn_sanitize_flags -Og)
  endif()
  add_compile_options("$<$<BOOL:$<TARGET_PROPERTY:WITH_SANITIZER>>:${cairn_sanitize_flags}>")
endif()
