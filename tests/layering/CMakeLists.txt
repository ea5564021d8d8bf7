# Checks of the source tree (docs/internals/testing.md), and tests of these checks.
cairn_script_test(NAME layering_rules_test SCRIPT rules_test.py)
foreach(check IN ITEMS includes build places coroutines seams)
  cairn_script_test(NAME layering_${check} SCRIPT check.py LABELS source READS bench chunkserver common deploy fs master tests
    ARGS ${check} --root "${PROJECT_SOURCE_DIR}" --build "${PROJECT_BINARY_DIR}")
endforeach()
if(cairn_optimized AND NOT CAIRN_SANITIZE)
  cairn_script_test(NAME optimized_string_test SCRIPT optimized_string_test.sh NEEDS cairn-master
    ARGS "${CMAKE_OBJDUMP}" $<TARGET_FILE:cairn-master>)
endif()
