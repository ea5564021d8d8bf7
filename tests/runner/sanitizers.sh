# shellcheck shell=bash
# The options with which the tests run the sanitizers, unless the caller has set others.

asan_checks=detect_leaks=1:strict_string_checks=1:detect_stack_use_after_return=1
asan_sizes=max_uar_stack_size_log=16:quarantine_size_mb=64  # see "Sanitizers" in docs/decisions/047-test-tiers.md
export ASAN_OPTIONS=${ASAN_OPTIONS:-$asan_checks:$asan_sizes}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS:-halt_on_error=1:second_deadlock_stack=1}
