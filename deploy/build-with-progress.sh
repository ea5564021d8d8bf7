#!/usr/bin/env bash
# Usage: deploy/build-with-progress.sh BUILD_DIRECTORY TARGET...
#
# Builds the targets with Ninja, and shows how far the build is and about how long it will take. The compilers' messages
# and Ninja's exit status are passed on.
#
# Ninja's own count of steps misleads, because a step takes between no time and minutes. So each step gets a weight.
set -euo pipefail
if [ $# -lt 2 ]; then
  sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2
  exit 2
fi
build=$1
shift
root=$(sed -n 's/^CMAKE_HOME_DIRECTORY:INTERNAL=//p' "$build/CMakeCache.txt")
export NINJA_STATUS='step: '

# The weight of a step is the size of the sources in its batch (cmake/CairnBuildTime.cmake), plus this for their headers.
header_bytes=60000
declare -A weight_of
total=0
while read -r step; do
  [[ $step =~ ^step:\ Building\ CXX\ object\ (.*)CMakeFiles/[^/]*/(.*)\.o$ ]] || continue
  batch=$build/${BASH_REMATCH[1]}${BASH_REMATCH[2]}
  weight=$((header_bytes / 4))
  if [[ $batch == *.batch.cc ]]; then
    weight=$((header_bytes + $(sed 's/^#include "\(.*\)"$/\1/' "$batch" | (cd "$root" && xargs -r cat) | wc -c)))
  fi
  weight_of[$step]=$weight
  total=$((total + weight))
done < <(ninja -C "$build" -n "$@" 2>/dev/null)

finished=0       # the weight of the finished steps
expected=        # the seconds that the whole build will take, once there is enough to judge by
shown=

time_left() {
  local seconds=$((expected - SECONDS))
  if [ -z "$expected" ]; then
    echo "measuring the speed"
  elif [ "$seconds" -lt 90 ]; then
    echo "about a minute left"
  else
    echo "about $(((seconds + 30) / 60)) minutes left"
  fi
}

# A terminal gets one line that changes. A file gets a new line whenever there is news.
show() {
  [ "$total" -gt 0 ] || return 0
  local news
  news="$((100 * finished / total)) % built"
  [ "$finished" = "$total" ] || news+=", $(time_left)"
  if [ -t 1 ]; then
    printf '\r%d:%02d  %s\033[K' $((SECONDS / 60)) $((SECONDS % 60)) "$news"
  elif [ "$news" != "$shown" ]; then
    printf '%d:%02d  %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$news"
  fi
  shown=$news
}

end_line() {
  if [ -t 1 ] && [ -n "$shown" ]; then echo; fi
  shown=
}

follow_ninja() {
  local line='' part status
  while true; do
    status=0
    IFS= read -r -t 1 part || status=$?
    line+=$part
    if [ "$status" -gt 128 ]; then  # nothing new for a second
      show
      continue
    fi
    [ "$status" = 0 ] || break
    if [[ $line == "step: "* ]]; then
      if [ -n "${weight_of[$line]:-}" ]; then
        finished=$((finished + ${weight_of[$line]}))
        if [ $((finished * 20)) -ge "$total" ]; then expected=$((SECONDS * total / finished)); fi
        show
      fi
    elif [[ $line != "ninja: Entering directory"* ]]; then
      if [ -t 1 ]; then end_line; fi
      printf '%s\n' "$line"
    fi
    line=
  done
  end_line
}

# More compilers than cores only take more memory.
ninja -C "$build" -j "${CMAKE_BUILD_PARALLEL_LEVEL:-$(nproc)}" "$@" 2>&1 | follow_ninja
