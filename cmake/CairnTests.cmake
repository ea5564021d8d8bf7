# Functions that build tests and register them in CTest.
#
#   cairn_test(base_test SOURCES error_test.cc ... DEPS cairn::base [LABELS unit] [NEEDS target...] [READS path...])
#       GoogleTest program, one for each directory. Each source NAME_test.cc is a test in CTest: base_test.error. The
#       program may use the simulated world (common/sim).
#   cairn_long_test(kv_long_test PROGRAM kv_test SOURCE crash_test.cc [LABELS system] [NEEDS target...])
#       Runs the tests of that source with all their repetitions (tests/support/repetitions.h).
#   cairn_script_test(NAME usage_test SCRIPT usage_test.py [ARGS ...] [LABELS unit] [TIMEOUT 1200] [NEEDS cairn ...]
#                     [READS path...])
#       A .py or .sh test, with CAIRN_BIN_DIR, CAIRN_BUILD_DIR and CAIRN_SOURCE_DIR in its environment.
#   cairn_test_program(cairn_sim SOURCES sim_main.cc DEPS ...)
#       <build>/tests/cairn_sim, a program that tests run.
#   cairn_seeds_test(sim_copies PROGRAM cairn_sim SEED 3001 COUNT 20 [LONG 20] [VARIANT] [ARGS --copies ...])
#       Runs a simulator's program with COUNT seeds, starting at SEED. sim_copies runs the first tenth of them, and
#       sim_copies_ci_test the others. sim_copies_long_test runs the next LONG seeds. Of the sanitizers' presets,
#       only ubsan runs a VARIANT, whose code other modes run, too.
#   cairn_fuzzer(frame_fuzz SOURCES frame_fuzz.cc CORPUS corpus/frame DEPS ...)
#       LLVMFuzzerTestOneInput. Built with libFuzzer if CAIRN_FUZZERS is on, otherwise a unit test with the corpus.
#
# NEEDS names the programs that a test runs. READS names the other files and directories that it uses, relative to the
# root of the repository. tests/run.sh builds the former, and --changed uses both.
#
# Labels:
#   kind        unit (the default), sim, system (needs root and /dev/fuse), source (reads the source tree, and runs first)
#   tier        quick, ci or long. A system test must name its tier; the default of the other kinds is quick
#   sanitizers  asan, threads: the test also runs in the preset asan, or tsan. Tests in C++ get the label asan

function(cairn_test_program NAME)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;DEPS")
  cairn_refuse_unknown(cairn_test_program)
  cairn_batch(${NAME} ${arg_SOURCES})
  add_executable(${NAME} ${SOURCES})
  set_target_properties(${NAME} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/tests")
  target_include_directories(${NAME} PRIVATE "${PROJECT_SOURCE_DIR}" "${CAIRN_GENERATED_DIR}")
  target_link_libraries(${NAME} PRIVATE ${arg_DEPS} cairn_warnings)
  cairn_unoptimized(${NAME})
endfunction()

# Sets SAMPLE to the words that make the test NAME, which has the following labels, run only some of its cases. The
# preset asan does that for larger tests, except for those of common/, where the decoders and the runtime are.
function(cairn_sample_cases NAME)
  set(SAMPLE "" PARENT_SCOPE)
  if(NOT CAIRN_SANITIZE STREQUAL "address" OR NOT cairn_cost_of_${NAME} GREATER 0.4
     OR CMAKE_CURRENT_SOURCE_DIR MATCHES "/tests/unit/common(/|$)")
    return()
  elseif(NOT "sim" IN_LIST ARGN)
    set(shards 3)
  elseif(cairn_cost_of_${NAME} GREATER 1.7)
    set(shards 8)
  else()
    set(shards 4)
  endif()
  set(SAMPLE env GTEST_TOTAL_SHARDS=${shards} GTEST_SHARD_INDEX=0 PARENT_SCOPE)
endfunction()

function(cairn_test NAME)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;DEPS;LABELS;NEEDS;READS")
  cairn_refuse_unknown(cairn_test)
  cairn_test_program(${NAME} SOURCES ${arg_SOURCES} DEPS ${arg_DEPS} cairn::sim_world cairn_test_main)
  cairn_use_precompiled(${NAME} tests)
  if(CAIRN_SANITIZE MATCHES "undefined")  # the libraries keep these checks: see docs/decisions/023-build-time.md
    target_compile_options(${NAME} PRIVATE -fno-sanitize=undefined)
  endif()
  list(FILTER arg_SOURCES INCLUDE REGEX "_test\\.cc$")
  foreach(source IN LISTS arg_SOURCES)
    cmake_path(GET source FILENAME file)
    string(REGEX REPLACE "_test\\.cc$" "" subject "${file}")
    cairn_sample_cases(${NAME}.${subject} ${arg_LABELS})
    cairn_register_test(${NAME}.${subject}
      COMMAND ${SAMPLE} ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${NAME}> --gtest_brief=1 --source=${file}
      LABELS asan ${arg_LABELS} NEEDS ${NAME} ${arg_NEEDS} READS ${arg_READS})
  endforeach()
endfunction()

function(cairn_long_test NAME)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "PROGRAM;SOURCE" "LABELS;NEEDS")
  cairn_refuse_unknown(cairn_long_test)
  cairn_register_test(${NAME} COMMAND env CAIRN_LONG=1 $<TARGET_FILE:${arg_PROGRAM}> --gtest_brief=1 --source=${arg_SOURCE}
    LABELS long ${arg_LABELS} NEEDS ${arg_PROGRAM} ${arg_NEEDS})
endfunction()

function(cairn_script_test)
  cmake_parse_arguments(PARSE_ARGV 0 arg "" "NAME;SCRIPT;TIMEOUT" "ARGS;LABELS;NEEDS;READS")
  cairn_refuse_unknown(cairn_script_test)
  cmake_path(ABSOLUTE_PATH arg_SCRIPT NORMALIZE)
  if(arg_SCRIPT MATCHES "\\.py$")
    set(interpreter "${Python3_EXECUTABLE}")
  else()
    set(interpreter bash)
  endif()
  cairn_register_test(${arg_NAME} COMMAND "${interpreter}" "${arg_SCRIPT}" ${arg_ARGS}
    LABELS ${arg_LABELS} TIMEOUT ${arg_TIMEOUT} NEEDS ${arg_NEEDS} READS "${arg_SCRIPT}" ${arg_READS})
endfunction()

# Release builds find the errors of a simulation in a fraction of the time. Sanitizers check memory accesses, which
# differ little between seeds, and not at all when a seed runs twice. So the preset asan runs only the first seed,
# and none of the single seeds that mutations name.
function(cairn_seeds_test NAME)
  cmake_parse_arguments(PARSE_ARGV 1 arg "VARIANT" "PROGRAM;SEED;COUNT;LONG" "ARGS")
  cairn_refuse_unknown(cairn_seeds_test)
  set(command $<TARGET_FILE:${arg_PROGRAM}> --quiet ${arg_ARGS})
  set(sanitizer asan)
  if((arg_VARIANT AND NOT CAIRN_SANITIZE MATCHES "undefined") OR "--twice" IN_LIST arg_ARGS OR arg_COUNT EQUAL 1)
    set(sanitizer)
  endif()
  math(EXPR tenth "(${arg_COUNT} + 9) / 10")
  set(count ${tenth})
  if(CAIRN_SANITIZE STREQUAL "address")
    set(count 1)
  endif()
  cairn_register_test(${NAME} COMMAND ${command} --seed ${arg_SEED} --count ${count}
    LABELS sim ${sanitizer} NEEDS ${arg_PROGRAM})
  if(arg_COUNT GREATER tenth)
    math(EXPR seed "${arg_SEED} + ${tenth}")
    math(EXPR count "${arg_COUNT} - ${tenth}")
    cairn_register_test(${NAME}_ci_test COMMAND ${command} --seed ${seed} --count ${count}
      LABELS sim ci NEEDS ${arg_PROGRAM})
  endif()
  if(arg_LONG)
    math(EXPR seed "${arg_SEED} + ${arg_COUNT}")
    cairn_register_test(${NAME}_long_test COMMAND ${command} --seed ${seed} --count ${arg_LONG}
      LABELS sim long NEEDS ${arg_PROGRAM})
  endif()
endfunction()

function(cairn_fuzzer NAME)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "CORPUS" "SOURCES;DEPS")
  cairn_refuse_unknown(cairn_fuzzer)
  cmake_path(ABSOLUTE_PATH arg_CORPUS NORMALIZE)
  if(CAIRN_FUZZERS)
    cairn_test_program(${NAME} SOURCES ${arg_SOURCES} DEPS ${arg_DEPS})
    target_link_options(${NAME} PRIVATE -fsanitize=fuzzer)
    # New inputs stay in the build tree. Add them to corpus/ by hand, together with the fix.
    set(found "${CMAKE_CURRENT_BINARY_DIR}/${NAME}.found")
    file(MAKE_DIRECTORY "${found}")
    set(options -runs=20000 "-artifact_prefix=${found}/" "${found}")
  else()
    cairn_test_program(${NAME} SOURCES ${arg_SOURCES} DEPS ${arg_DEPS} cairn_replay_main)
    set(options)
  endif()
  cairn_decoder(${NAME})
  cairn_register_test(${NAME} COMMAND $<TARGET_FILE:${NAME}> ${options} "${arg_CORPUS}"
    LABELS asan NEEDS ${NAME} READS "${arg_CORPUS}")
endfunction()

# Checks the labels of the test NAME, and sets LABELS to them, with the defaults for the kind and the tier.
function(cairn_complete_labels NAME)
  set(kinds)
  set(tiers)
  set(sanitizers)
  foreach(label IN LISTS ARGN)
    if(label MATCHES "^(unit|sim|system|source)$")
      list(APPEND kinds ${label})
    elseif(label MATCHES "^(quick|ci|long)$")
      list(APPEND tiers ${label})
    elseif(label MATCHES "^(asan|threads)$")
      list(APPEND sanitizers ${label})
    else()
      message(FATAL_ERROR "test ${NAME}: unknown label '${label}'; cmake/CairnTests.cmake lists the labels")
    endif()
  endforeach()
  if(NOT kinds)
    set(kinds unit)
  endif()
  if(NOT tiers AND NOT kinds STREQUAL "system")
    set(tiers quick)
  endif()
  if(NOT "${kinds} ${tiers}" MATCHES "^[a-z]+ [a-z]+$")
    message(FATAL_ERROR "test ${NAME} needs one tier (LABELS quick, ci or long) and one kind, but has '${ARGN}'")
  endif()
  set(LABELS ${kinds} ${tiers} ${sanitizers} PARENT_SCOPE)
endfunction()

# CTest starts the most expensive tests first, so that no core is idle at the end.
file(STRINGS "${PROJECT_SOURCE_DIR}/tests/costs.txt" cairn_costs REGEX " release +test ")
foreach(row IN LISTS cairn_costs)
  if(row MATCHES "([^ ]+) +([0-9.]+)$")
    set(cairn_cost_of_${CMAKE_MATCH_1} ${CMAKE_MATCH_2})
  endif()
endforeach()

# Adds a test to CTest. The time limits only end a test that hangs: a slow or busy machine must never reach them.
function(cairn_register_test NAME)
  cmake_parse_arguments(PARSE_ARGV 1 test "" "TIMEOUT" "COMMAND;LABELS;NEEDS;READS")
  if(NOT NAME MATCHES "^[A-Za-z0-9_.]+$")  # tests/run.sh puts it into a regular expression
    message(FATAL_ERROR "test ${NAME}: use only letters, digits, '_' and '.' in its name")
  endif()
  cairn_complete_labels(${NAME} ${test_LABELS})
  if(NOT test_TIMEOUT AND "long" IN_LIST LABELS)
    set(test_TIMEOUT 7200)
  elseif("sim" IN_LIST LABELS)
    # Simulations run at idle priority and can get no processor for minutes, so their limit counts processor time. At the
    # soft limit they get SIGXCPU.
    list(PREPEND test_COMMAND prlimit --cpu=900:905 --core=0)
    set(test_TIMEOUT 3600)
  elseif(NOT test_TIMEOUT)
    set(test_TIMEOUT 1200)
  endif()
  set(environment "CAIRN_BIN_DIR=${PROJECT_BINARY_DIR}/bin" "CAIRN_SOURCE_DIR=${PROJECT_SOURCE_DIR}"
                  "CAIRN_BUILD_DIR=${PROJECT_BINARY_DIR}")
  if(CAIRN_SANITIZE STREQUAL "address")
    list(APPEND environment CAIRN_SAMPLES=1)  # tests/support/repetitions.h
  elseif("asan" IN_LIST LABELS OR "sim" IN_LIST LABELS)
    list(APPEND environment MALLOC_PERTURB_=165)  # glibc fills new and freed memory, so that reading it shows
  endif()
  list(TRANSFORM test_NEEDS REPLACE "(.+)" "$<TARGET_FILE:\\1>" OUTPUT_VARIABLE required)
  foreach(path IN LISTS test_READS)
    cmake_path(ABSOLUTE_PATH path BASE_DIRECTORY "${PROJECT_SOURCE_DIR}" NORMALIZE)
    list(APPEND required "${path}")
  endforeach()
  add_test(NAME ${NAME}
    COMMAND "${Python3_EXECUTABLE}" -IS "${PROJECT_SOURCE_DIR}/tests/runner/measure.py" ${NAME} ${test_COMMAND})
  # 77: this machine lacks something that the test needs; its output names it.
  set_tests_properties(${NAME} PROPERTIES LABELS "${LABELS}" TIMEOUT ${test_TIMEOUT} SKIP_RETURN_CODE 77
    REQUIRED_FILES "${required}" ENVIRONMENT "${environment}" COST "0${cairn_cost_of_${NAME}}")
endfunction()
