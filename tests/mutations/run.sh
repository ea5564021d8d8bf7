#!/usr/bin/env bash
# Breaks the rules of docs/consistency.md in a copy of the source tree, one at a time. A test must fail each time. See
# docs/internals/testing.md.
#
#   tests/mutations/run.sh              all of them
#   tests/mutations/run.sh 03 seal      those with a name that contains one of these
#
# Each NN-what.patch begins with the rule, the change, and the test that must fail: a program in build/.../tests with
# its arguments. CAIRN_JOBS sets the number of build jobs. Exit status: 0 if every mutation was detected.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../.." && pwd)
jobs=${CAIRN_JOBS:-$(nproc)}
time_limit=300  # a test that hangs has also detected the mutation
export GTEST_FAIL_FAST=1

copy=$(mktemp -d "${TMPDIR:-/tmp}/cairn-mutations-XXXXXX")
trap 'rm -rf "$copy"' EXIT
# The copy must not be in a repository, or git apply would change the paths.
export GIT_CEILING_DIRECTORIES=$copy/..
tar -C "$root" --exclude=./build --exclude=./.git -cf - . | tar -C "$copy" -xf -
cd "$copy"
# The patched sources are compiled separately, so that a mutation does not compile its whole library again.
patched=$(sed -n 's|^+++ b/||p' "$here"/*.patch | sort -u | paste -s -d';')
cmake --preset release "-DCAIRN_UNBATCHED=$patched" >configure.log 2>&1 || { cat configure.log >&2; exit 1; }

build() { cmake --build build/release -j "$jobs" --target "$1" >build.log 2>&1; }
field() { sed -n "s/^$2: //p" "$1" | head -n 1; }

# Returns the test's status: 0 passed, 124 timed out, others failed.
run_test() {
  local words status=0
  read -ra words <<<"$1"
  timeout --kill-after=10 "$time_limit" "build/release/tests/${words[0]}" "${words[@]:1}" >test.log 2>&1 || status=$?
  return "$status"
}

wanted() {
  local patch=$1 word
  shift
  [ $# -gt 0 ] || return 0
  for word in "$@"; do
    [[ $(basename "$patch") == *"$word"* ]] && return 0
  done
  return 1
}

declare -A sound=()  # tests that pass without mutations; the others prove nothing
bad=()
noticed=0

try() {
  local patch=$1 name test target status=0
  name=$(basename "$patch" .patch)
  test=$(field "$patch" Test)
  target=${test%% *}
  if [ -z "${sound[$test]:-}" ]; then
    build "$target" || { tail -n 40 build.log >&2; bad+=("$name: the tree does not build"); return; }
    run_test "$test" || { tail -n 40 test.log >&2; bad+=("$name: '$test' fails without the mutation"); return; }
    sound[$test]=yes
  fi
  git apply "$patch" || { bad+=("$name: does not apply"); return; }
  if ! build "$target"; then
    tail -n 40 build.log >&2
    bad+=("$name: does not build")
  else
    run_test "$test" || status=$?
    if [ "$status" = 0 ]; then
      bad+=("$name: nothing noticed ($test)")
    else
      noticed=$((noticed + 1))
      printf 'noticed   %s (%s, status %d)\n' "$name" "$test" "$status"
    fi
  fi
  git apply --reverse "$patch"
}

tried=0
for patch in "$here"/*.patch; do
  wanted "$patch" "$@" || continue
  tried=$((tried + 1))
  try "$patch"
done
if [ "$tried" = 0 ]; then
  echo "run.sh: no patch is named so" >&2
  exit 2
fi
printf '%d mutations, %d noticed\n' "$tried" "$noticed"
if [ ${#bad[@]} -gt 0 ]; then
  printf 'BAD       %s\n' "${bad[@]}"
  exit 1
fi
