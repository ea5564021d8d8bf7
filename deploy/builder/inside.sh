#!/usr/bin/env bash
# Usage: inside.sh HOST_DIRECTORY
#
# The first process of the container that engine.sh starts. Builds /source, and puts the programs with their loader and
# libraries into /out, which is HOST_DIRECTORY on the host.
set -euo pipefail
work=/source/build
build=$work/release
programs=(cairn cairn-master cairn-chunkserver)

if [ $$ = 1 ]; then
  # The first process receives only the signals that it handles. When it ends, the kernel kills the compilers.
  trap 'exit 130' INT TERM HUP
  # The user on the host is root here if the engine is rootless, and otherwise keeps the id. The directory shows which.
  as_owner=()
  if [ ! -O $work ]; then as_owner=(setpriv "--reuid=$(stat -c %u $work)" "--regid=$(stat -c %g $work)" --clear-groups); fi
  "${as_owner[@]}" "$0" "$@" &
  wait $!
  exit
fi

# Replaces a file by renaming, because running programs may have mapped it.
publish() {  # source target
  cmp -s "$1" "$2" && return
  install -D "$1" "$2.new"
  mv -f "$2.new" "$2"
}

exec {lock}>$work/lock
if ! flock --nonblock $lock; then
  echo "Waiting for another build in this clone."
  flock $lock
fi
export HOME=/tmp CCACHE_DIR=$work/ccache CAIRN_HOST_LOADER=$1/lib/ld.so

configure=(cmake -S /source --preset release -DCAIRN_TESTS=OFF -DCMAKE_PROJECT_INCLUDE=/source/deploy/builder/for_host.cmake)
# The build directory of an earlier release remembers another compiler.
"${configure[@]}" &>/dev/null || "${configure[@]}" --fresh >/dev/null
/source/deploy/build-with-progress.sh $build "${programs[@]}"

publish /usr/bin/ld.so /out/lib/ld.so
for program in "${programs[@]}"; do
  ld.so --list "$build/bin/$program" | sed -n 's|^\t[^/ ]* => \(/[^ ]*\) .*|\1|p' | while read -r library; do
    publish "$library" "/out/lib/${library##*/}"
  done
  publish "$build/bin/$program" "/out/bin/$program"
done
