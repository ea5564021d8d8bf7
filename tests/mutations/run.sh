#!/usr/bin/env bash
# Breaks the rules of docs/consistency.md in a copy of the source tree, one at a time. A test must fail each time. See
# docs/internals/testing.md.
#
#   tests/mutations/run.sh              all of them
#   tests/mutations/run.sh 03 seal      those with a name that contains one of these
#   tests/mutations/run.sh --share 2/6  the second sixth of them
#   tests/mutations/run.sh --sample 20 COMMIT   20 of those whose files have changed since COMMIT; each commit has its own sample
#
# Each NN-what.patch begins with the rule, the change, and the test that must fail: a program in build/.../tests with
# its arguments. With the line "Preset: asan", the test must fail in that preset, and pass in the preset release.
# CAIRN_JOBS sets the number of build jobs. Exit status: 0 if every mutation was detected.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../.." && pwd)
jobs=${CAIRN_JOBS:-$(nproc)}
time_limit=300  # a test that hangs has also detected the mutation
export GTEST_FAIL_FAST=1
# shellcheck source=tests/runner/sanitizers.sh
. "$root/tests/runner/sanitizers.sh"

# Prints the names of the patches that the arguments select.
select_patches() {
  local all=("$here"/*.patch) patch word changed
  all=("${all[@]##*/}")
  case ${1:-} in
    '') printf '%s\n' "${all[@]}" ;;
    --share)
      [[ ${2:-} =~ ^([1-9][0-9]*)/([1-9][0-9]*)$ ]] || { echo "run.sh: --share needs a value like 2/6" >&2 && return 2; }
      local first=$(((BASH_REMATCH[1] - 1) * ${#all[@]} / BASH_REMATCH[2])) end=$((BASH_REMATCH[1] * ${#all[@]} / BASH_REMATCH[2]))
      printf '%s\n' "${all[@]:first:end-first}"
      ;;
    --sample)
      changed=$(git -C "$root" diff --name-only "${3:?--sample needs a number and a commit}" | sed 's|^|+++ b/|') || return
      (cd "$here" && grep -lFx "${changed:-nothing}" "${all[@]}") | shuf -n "$2" --random-source=<(yes "$(git -C "$root" rev-parse HEAD)")
      ;;
    *) for word in "$@"; do printf '%s\n' "${all[@]}" | grep -F -- "$word" || true; done ;;
  esac
}
mapfile -t patches < <(select_patches "$@" | sort -u | sed "s|^.|$here/&|; /^$/d")
if [ ${#patches[@]} = 0 ]; then
  echo "run.sh: no patch is selected" >&2
  exit 2
fi

copy=$(mktemp -d "${TMPDIR:-/tmp}/cairn-mutations-XXXXXX")
trap 'rm -rf "$copy"' EXIT
# The copy must not be in a repository, or git apply would change the paths.
export GIT_CEILING_DIRECTORIES=$copy/..
tar -C "$root" --exclude=./build --exclude=./.git -cf - . | tar -C "$copy" -xf -
cd "$copy"

field() { sed -n "s/^$2: //p" "$1" | head -n 1; }

# build PRESET TEST. The patched sources are compiled separately, so that a mutation does not compile its whole library
# again.
build() {
  local patched
  if [ ! -d "build/$1" ]; then
    patched=$(sed -n 's|^+++ b/||p' "${patches[@]}" | sort -u | paste -s -d';')
    cmake --preset "$1" "-DCAIRN_UNBATCHED=$patched" >configure.log 2>&1 || { cat configure.log >&2; exit 1; }
  fi
  cmake --build "build/$1" -j "$jobs" --target "${2%% *}" -- --quiet -k 0 >build.log 2>&1 ||
    { tail -n 40 build.log >&2; return 1; }
}

# run_test PRESET TEST: runs it as CI does, and returns its status: 0 passed, 124 timed out, others failed.
run_test() {
  local words setting=MALLOC_PERTURB_=165
  read -ra words <<<"$2"
  [ "$1" != asan ] || setting=CAIRN_SAMPLES=1
  timeout --kill-after=10 "$time_limit" env "$setting" "build/$1/tests/${words[0]}" "${words[@]:1}" >test.log 2>&1
}

declare -A sound=()  # tests that pass without mutations; the others prove nothing
bad=()
noticed=0

# A run takes hours, so each bad mutation is printed immediately, and again at the end.
report_bad() {
  printf 'BAD       %s\n' "$1"
  bad+=("$1")
}

try() {
  local patch=$1 name test preset
  name=$(basename "$patch" .patch)
  test=$(field "$patch" Test)
  preset=$(field "$patch" Preset)
  preset=${preset:-release}
  if [ -z "${sound[$preset $test]:-}" ]; then
    build "$preset" "$test" || { echo "run.sh: the tree does not build without mutations" >&2; exit 1; }
    run_test "$preset" "$test" || { tail -n 40 test.log >&2; report_bad "$name: '$test' fails without the mutation"; return; }
    sound[$preset $test]=yes
  fi
  git apply "$patch" || { report_bad "$name: does not apply"; return; }
  if ! build "$preset" "$test"; then
    report_bad "$name: does not build"
  elif [ "$preset" != release ] && ! { build release "$test" && run_test release "$test"; }; then
    report_bad "$name: fails without a sanitizer, too ($test)"
  elif run_test "$preset" "$test"; then
    report_bad "$name: nothing noticed ($test)"
  else
    printf 'noticed   %s (%s, status %d)\n' "$name" "$test" $?
    noticed=$((noticed + 1))
  fi
  git apply --reverse "$patch"
}

for patch in "${patches[@]}"; do
  try "$patch"
done
printf '%d mutations, %d noticed\n' ${#patches[@]} "$noticed"
if [ ${#bad[@]} -gt 0 ]; then
  printf 'BAD       %s\n' "${bad[@]}"
  exit 1
fi
