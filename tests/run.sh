#!/usr/bin/env bash
# Installs missing packages, checks the source tree, builds and runs a tier of tests, and ends with a summary. See
# docs/internals/testing.md.
set -euo pipefail

usage() {
  cat <<'USAGE'
usage: tests/run.sh [options]

Without options, runs the quick tier: all unit tests and simulations, some seeds, and real mounts with faults.

  --ci                instead, what CI adds: the other seeds and system tests, ASan, TSan, and the slower linters
  --release           what a release needs most: endurance, Linux 6.1, an upgrade, new seeds and some mutations
  --long              all tiers, with the tests that take minutes, all mutations, and UBSan for all code
  --kubernetes [CHECK...]  instead, the checks with real kubelets (tests/kubernetes); the last option

--release and --long consist of parts, and skip those that have passed on these sources.
  --list              show the parts
  --part NAME         run only this part; may be repeated

These select from the quick tier and from that of CI. With --ci, the sanitizers run too; with --long, the long tests.
  --changed [COMMIT]  tests that the changes since COMMIT can affect (default: the uncommitted changes)
  -R REGEX            tests whose name matches, without checking the style first
  --preset NAME       tests in this preset: release, debug, asan, ubsan, tsan or arm64

  --fix               format the new lines of C++ first
  --record            write the measured times into tests/costs.txt
  --repeat N          run each system test N times beside a load, to find flaky ones
  --no-install        do not look for missing packages
  --no-system         leave out the tests that mount (they need root and /dev/fuse)
  -h, --help

CAIRN_JOBS sets how many jobs build and test in parallel (default: the number of cores). System tests mostly wait, so
twice as many of them run at a time. CAIRN_SKIP_ASAN=1 leaves out the sanitizers.

The first phase that fails ends the run. Tests that this machine or user cannot run are skipped and named at the end.
Exit status: 0 if all others passed. With CI=true a skipped test is a failure.
USAGE
}
refuse() { echo "run.sh: $*" >&2 && exit 2; }

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cd "$root"

tier=quick
preset=
install=true
system=true
record=false
fix=
repeat=
since=
name_filter=
part_options=()
named_tiers=()
while [ $# -gt 0 ]; do
  case $1 in
    --ci) [ "$tier" = long ] || tier=ci ;;&
    --long) tier=long ;;&
    --release) tier=release ;;&
    --ci | --long | --release) named_tiers+=("$1") ;;
    --list) part_options+=(--list) ;;
    --part) part_options+=(--part "${2:?--part needs a name}"); shift ;;
    --kubernetes) exec tests/kubernetes/run.sh "${@:2}" ;;
    --changed)
      since=HEAD
      if [[ ${2:--} != -* ]]; then since=$2 && shift; fi
      ;;
    -R) name_filter=${2:?-R needs a regular expression}; shift ;;
    --preset) preset=${2:?--preset needs a name}; shift ;;
    --fix) fix=--fix ;;
    --record) record=true ;;
    --repeat) repeat=${2:?--repeat needs a number}; shift ;;
    --no-install) install=false ;;
    --no-system) system=false ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
  shift
done
[[ ${#named_tiers[@]} -lt 2 || ${named_tiers[*]} != *--release* ]] || refuse "${named_tiers[*]}: run --release alone"
[[ ${repeat:-1} =~ ^[1-9][0-9]*$ ]] || refuse "--repeat $repeat: use a number, such as 5"
grep -Eq -- "$name_filter" /dev/null || [ $? = 1 ] || refuse "-R $name_filter: this is not a regular expression"
[ -z "$since" ] || git rev-parse --quiet --verify "$since^{commit}" >/dev/null ||
  refuse "--changed $since: git knows no such commit here"
! $record || [[ ${preset:-release} =~ ^(release|asan|tsan)$ ]] || refuse "--record: only release, asan and tsan have a budget"
selection=$since$name_filter$preset  # empty if whole tiers run
if [ "$tier" = release ] || [ "$tier$selection" = long ]; then
  [ "$selection$repeat$fix$record$system" = falsetrue ] || refuse "--$tier runs whole parts: use only --list, --part and --no-install with it"
  $install || part_options+=(--no-install)
  exec tests/runner/parts.py "$tier" "${part_options[@]}"
fi
[ ${#part_options[@]} = 0 ] || refuse "${part_options[0]} needs --long or --release, without a selection of tests"

# The presets, and the tiers that run in the first of them.
case $tier in
  quick) presets=(release) tiers=quick ;;
  ci) presets=(release asan tsan) tiers=ci ;;
  long) presets=(release ubsan tsan) tiers='quick|ci|long' ;;
esac
[ -z "$selection" ] || tiers+='|quick|ci'
[ -z "${CAIRN_SKIP_ASAN:-}" ] || presets=(release)
[ -z "$preset" ] || presets=("$preset")
[ "$preset" != arm64 ] || name_filter=${name_filter:-_test\\.}  # scripts cannot start its programs

jobs=${CAIRN_JOBS:-$(nproc)}
. tests/runner/sanitizers.sh

# The results of this run: the table `phases`, NAME.log for each phase, and a directory PRESET-KIND for each group of tests.
results=build/results-${preset:-$tier}
{ rm -rf "$results" && mkdir -p "$results"; } || refuse "cannot write to $root/build: use sudo, or run 'sudo chown -R $(id -un) build'"
skipped=()

clock() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }
say() { printf '\n== %s (%s)\n' "$*" "$(clock "$SECONDS")"; }
has_failed() { grep -qsE '^[^ ]+ [^0]' "$results/phases"; }

# phase NAME COMMAND...: runs the command, and records its output, its times and its status. Without the subshell,
# `time` would also count a background job that ends meanwhile.
phase() {
  local name=$1 began=$SECONDS status=0 TIMEFORMAT='%0U %0S' user kernel
  shift
  ! has_failed || return
  say "$name"
  (time "$@" 2>&1 | tee "$results/$name.log") 2>"$results/$name.time" || status=$?
  read -r user kernel < <(tail -n 1 "$results/$name.time")
  echo "$name $status $began $((SECONDS - began)) $((user + kernel))" >>"$results/phases"
  return "$status"
}

# Each background job gets its own process group, so that all of it can be ended.
start_job() {
  set -m
  "$@" </dev/null &
  set +m
}
end_jobs() {
  local job
  for job in $(jobs -pr); do
    kill -- "-$job" && wait "$job" || true
  done 2>/dev/null
}

clean_up() {
  end_jobs
  cat "$results"/*/ctest.pid 2>/dev/null | xargs -r kill 2>/dev/null || true
  # After a run with sudo, the clone's owner can still build. The test hosts in shared/ must belong to root.
  if [ "$(stat -c %u .)" = "${SUDO_UID:-}" ]; then
    find build -xdev -name shared -prune -o -user 0 -exec chown -h "$SUDO_UID:$SUDO_GID" {} + || true
  fi
}
trap clean_up EXIT

# ---------------------------------------------------------------- groups of tests

# Configures a preset, and prints CMake's output only if that fails. With --changed, uncommitted sources leave their
# batches, so that the next edit of one does not compile its whole library.
configure() {
  local output edited=
  [ "$since" != HEAD ] || edited=$(git diff --name-only HEAD -- '*.cc' | paste -s -d';')
  [ "$1" != arm64 ] || python3 deploy/portable/libraries.py arm64 || return
  output=$(cmake --preset "$1" "-DCAIRN_EDITED=$edited" 2>&1) || { echo "$output" && return 1; }
}

# select_group PRESET KIND: writes the tests that the options ask for, each with the targets that it needs.
select_group() {
  local label=$tiers left_out=long
  [ "$tier" != long ] || left_out=none
  case $1-$2 in
    *-source) label=source ;;
    asan-* | ubsan-*) label=asan ;;
    tsan-*) if [ -n "$preset" ]; then label=asan; else label=threads; fi ;;
    arm64-sim | arm64-system) label=none ;;
  esac
  $system || [ "$2" != system ] || label=none
  mkdir -p "$results/$1-$2"
  tests/runner/select_tests.py "build/$1" ${since:+--since "$since"} ${name_filter:+-R "$name_filter"} \
    -L "^$2\$" -L "^($label)\$" -LE "^$left_out\$" >"$results/$1-$2/selected"
}

# build PRESET KIND...: selects the tests of these kinds, and builds their programs.
build() {
  local kind targets=()
  [ "$1" = "${presets[0]}" ] || configure "$1" || return
  for kind in "${@:2}"; do
    select_group "$1" "$kind" || return
    mapfile -t -O ${#targets[@]} targets < <(cut -s -d' ' -f2- "$results/$1-$kind/selected" | tr ' ' '\n' | sort -u)
  done
  [ ${#targets[@]} = 0 ] || cmake --build "build/$1" -j "$jobs" --target "${targets[@]}"
}

keep_busy() { while kill -0 $$; do :; done 2>/dev/null; }

# call_ctest PRESET KIND
call_ctest() {
  local group=$root/$results/$1-$2 names status=0 options=(-j "$jobs")
  names=$(cut -d' ' -f1 "$group/selected" | sed 's/\./\\./g' | paste -s -d'|')
  case $2 in
    system) options=(-j $((2 * jobs)) ${repeat:+--repeat "until-fail:$repeat"}) ;;
    unit) options=(-j $((jobs + 1))) ;;  # some wait for real disks and timers
    # Recording a stack for each allocation takes a tenth of the time. A simulation can be repeated by hand to get them.
    sim) [ -n "$preset" ] || ASAN_OPTIONS=malloc_context_size=2:$ASAN_OPTIONS ;;
  esac
  (
    echo "$BASHPID" >"$group/ctest.pid"
    CAIRN_RESULTS=$group exec ctest --test-dir "build/$1" --output-on-failure --no-tests=error "${options[@]}" -R "^($names)\$"
  ) || status=$?
  rm "$group/ctest.pid"
  [ "$status" = 0 ] || { [ "$1-$2$repeat" = release-system ] && tests/runner/flaky.py "build/$1" "$group"; }
}

# run_groups KIND PRESET...
run_groups() {
  local name
  for name in "${@:2}"; do
    [ ! -s "$results/$name-$1/selected" ] || phase "$name-$1" call_ctest "$name" "$1" || return
  done
}

# ---------------------------------------------------------------- the run

# check_style PHASE OPTION...
check_style() {
  local missing status=0
  [ -z "$name_filter" ] || [ -n "$fix" ] || return 0
  missing=$(tests/style/check.py --find-tools "${@:2}") || status=$?
  if [ "$status" != 77 ]; then
    phase "$1" tests/style/check.py ${since:+--since "$since"} "${@:2}"
  else
    skipped+=("the checks of $1: $missing")
  fi
}

configure_first_preset() { configure "${presets[0]}" && select_group "${presets[0]}" source; }

# Compiles nothing, so a finding appears within a minute.
check_source_tree() {
  check_style style --only format,python,shell,text $fix || return
  phase configure configure_first_preset || return
  run_groups source "${presets[0]}" || return
  [ -n "$selection" ] || $record || phase budget tests/runner/budget.py check
}

# A selection gets the large packages only if one of its tests may need them.
install_further_packages() {
  local options=(--check)
  [ "$tier" != long ] || options+=(--long)
  if $system && [ -n "$(tests/runner/select_tests.py "build/${presets[0]}" ${since:+--since "$since"} \
    ${name_filter:+-R "$name_filter"} -L '^system$' -L "^($tiers)\$" -LE '^quick$')" ]; then options+=(--test); fi
  deploy/install-deps.sh "${options[@]}" || return
  cmake --build "build/${presets[0]}" --target build.ninja  # new packages can add programs
}

# Nothing here runs in real time, so it may wait for minutes.
build_and_simulate() {
  local name
  phase "${presets[0]}-build" build "${presets[0]}" unit sim || return
  for name in "${presets[@]:1}"; do
    phase "$name-build" build "$name" unit sim system || return
  done
  run_groups sim "${presets[@]}"
}
at_idle_priority() { chrt --idle --pid 0 "$BASHPID" && "$@"; }

# System tests mostly wait. The compiler and the simulations use the processor time that they leave.
run_system_tests_and_simulations() {
  local beside loads=()
  : >"$results/beside.txt"
  start_job at_idle_priority build_and_simulate >>"$results/beside.txt" 2>&1
  beside=$!
  while [ -n "$repeat" ] && [ ${#loads[@]} -lt "$jobs" ]; do
    start_job keep_busy
    loads+=($!)
  done
  run_groups system "${presets[0]}" || return
  [ ${#loads[@]} = 0 ] || kill "${loads[@]}"
  say "meanwhile"
  tail -n +1 -f -s 0.2 --pid "$beside" "$results/beside.txt"
  wait "$beside"
}

run_phases() {
  ! $install || phase packages deploy/install-deps.sh --build --run --quick || return
  check_source_tree || return
  ! $install || [ "$tiers" = quick ] || phase more-packages install_further_packages || return
  [ "$tier" = quick ] || check_style javascript --only javascript || return
  phase programs build "${presets[0]}" system || return
  if [ -s "$results/${presets[0]}-system/selected" ]; then run_system_tests_and_simulations; else build_and_simulate; fi || return
  run_groups unit "${presets[@]}" || return
  run_groups system "${presets[@]:1}" || return
  [ "$tier" = quick ] || check_style clang-tidy --only includes,tidy --tidy-minutes 0.3
}

record_costs() {
  [ "${presets[0]}" = release ] || configure release || return
  tests/runner/budget.py record "$results" || return
  # Rows of the other tier may still be missing, so only the next run refuses the table.
  tests/runner/budget.py check || true
}

# ---------------------------------------------------------------- summary

# Prints the groups that cannot be empty, unless their label was lost.
required_groups() {
  [ -z "$selection" ] && $system || return 0
  echo release-source release-system release-sim
  [ "$tier" = ci ] || echo release-unit
  [ ${#presets[@]} = 1 ] || echo "${presets[1]}"-{unit,sim,system} tsan-unit
}

name_further_tiers() {
  [ -z "$selection" ] || return 0
  echo "The tier $tier has passed. Further tiers:"
  [ "$tier" = ci ] || echo "  tests/run.sh --ci    the other seeds and system tests, ASan, TSan, ESLint, tsc and clang-tidy; 2 GB of packages"
  echo "  tests/run.sh --release  endurance, Linux 6.1, the upgrade from the previous release, new seeds and some mutations"
  echo "  tests/run.sh --long  also upgrades, other kernels and systems, mutations, UBSan and long repetitions; many hours"
}

# summarize STATUS: repeats the results, so that the end of the output is complete. Returns 1 if something has failed.
summarize() {
  local name status began elapsed processor failed=() ran=false
  while read -r name status _; do
    if [ -d "$results/$name" ]; then
      ran=true
      printf '\n== %s: summary\n' "$name"
      sed -n '/^Repeating /p; /% tests passed/p; /^The following tests/,/^$/p' "$results/$name.log"
      sed -n '/^failed:$/,/^$/p' "$results/$name.log"  # one line with the reason for each
      [ ! -e "$results/$name/flaky" ] || grep -av '^FLAKY: ' "$results/$name/flaky"
    elif [ "$status" != 0 ]; then
      printf '\n== %s: end of the output\n' "$name"
      tail -n 30 "$results/$name.log"
    fi
    [ "$status" = 0 ] || failed+=("$name")
  done <"$results/phases"
  [ "$1" = 0 ] || [ ${#failed[@]} -gt 0 ] || failed=("the background job; see $results/beside.txt")

  ! $ran || tests/runner/budget.py compare "$results" || true
  printf '\n== phases, in minutes\n%-16s %8s %8s %10s\n' '' start elapsed processor
  while read -r name status began elapsed processor; do
    printf '%-16s %8s %8s %10s\n' "$name" "$(clock "$began")" "$(clock "$elapsed")" "$(clock "$processor")"
  done < <(sort -s -n -k3,3 "$results/phases")
  printf '%-16s %8s %8s\n\n' total '' "$(clock "$SECONDS")"

  if [ ${#failed[@]} = 0 ] && ! $ran; then
    if [ -n "$since" ]; then echo "The changes since $since affect none of these tests."; else failed=("no test ran (long tests need --long)"); fi
  fi
  for name in $(required_groups); do
    [ ${#failed[@]} -gt 0 ] || [ -s "$results/$name/selected" ] || failed+=("$name has no tests")
  done
  # Btrfs depends on the kernel, which no package can supply.
  mapfile -t -O ${#skipped[@]} skipped < <(grep -ls '^77 ' "$results"/*/*.cost |
    sed -E '/btrfs_test/d; s|.*/(.*)\.cost|\1: run its script to see what this machine lacks|')
  grep -ahs '^FLAKY: ' "$results"/*/flaky || true
  if [ ${#skipped[@]} -gt 0 ]; then
    printf 'SKIPPED: %s\n' "${skipped[@]}"
    [ -z "${CI:-}" ] || failed+=("skipped tests, which CI must run")
  fi
  [ ${#failed[@]} = 0 ] || { printf 'FAILED: %s\n' "${failed[@]}" && return 1; }
  name_further_tiers
}

if $system && { [ "$(id -u)" != 0 ] || [ ! -c /dev/fuse ]; }; then
  system=false
  skipped+=("the tests that mount: they need root and /dev/fuse")
fi
status=0
run_phases && { ! $record || phase record record_costs; } || status=$?
end_jobs
summarize "$status"
