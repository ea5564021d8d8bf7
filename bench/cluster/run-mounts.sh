#!/bin/bash
# run-mounts.sh [options of the benchmark]: starts Cairn with three masters, and MooseFS, each with several mounts on this
# machine, and runs a benchmark on both. Stops everything at the end, unless KEEP=1.
#   HARNESS=two_mounts.py   the default: two mounts, and then Cairn's requests per file
#   HARNESS=handovers.py    two mounts, and also both processes on one mount of Cairn
#   HARNESS=one_file.py     16 mounts, or as many as MOUNTS says
# shellcheck source-path=SCRIPTDIR
set -eu
HERE=$(cd "$(dirname "$0")" && pwd)
PEERS=${PEERS:-/tmp/peers}; export PEERS
. "$HERE/peers/common.sh"
CAIRN_BIN=${CAIRN_BIN:-$(cd "$HERE/../.." && pwd)/build/release/bin}; export CAIRN_BIN
HARNESS=${HARNESS:-two_mounts.py}
case $HARNESS in
  two_mounts.py | handovers.py) count=2;;
  one_file.py) count=${MOUNTS:-16};;
  *) die "unknown HARNESS: $HARNESS";;
esac

# A starved call may still block the mount. `umount -f` ends such calls.
unmount_cairn() {
  if mounted "$1"; then timeout 15 "$CAIRN_BIN/cairn" umount "$1" || umount -f "$1" || unmount "$1"; fi
}

down() {
  local path
  while read -r path; do
    case $path in
      "$PEERS"/cairn/mnt*) unmount_cairn "$path" & ;;
      "$PEERS"/moosefs/mnt-*) { unmount "$path"; stop_pid "$PEERS/moosefs/run/${path##*/}.pid" 5; } & ;;
    esac
  done <<<"$(cut -d' ' -f2 /proc/mounts)"
  wait
  "$HERE/peers/down-cairn.sh" --wipe || true
  "$HERE/peers/down-moosefs.sh" --wipe || true
}
down >/dev/null 2>&1
if [ "${KEEP:-0}" != 1 ]; then trap down EXIT; fi

CAIRN_MASTER_COUNT=3 "$HERE/peers/up-cairn.sh"
"$HERE/peers/up-moosefs.sh" 3
masters=$(sed -n 's/^master=//p' "$PEERS/cairn/data/local.conf" | paste -sd,)
cairn=$PEERS/cairn/mnt moosefs=$PEERS/moosefs/mnt/goal3
for i in $(seq 2 "$count"); do
  mkdir -p "$PEERS"/{cairn,moosefs}/"mnt-$i"
  "$CAIRN_BIN/cairn" mount "$masters" "$PEERS/cairn/mnt-$i"
  # In a subshell, so that `down` does not wait for it.
  (spawn "$PEERS/moosefs/run/mnt-$i.pid" "$PEERS/moosefs/log/mnt-$i.log" peers-mfs mfsmount -f "$PEERS/moosefs/mnt-$i" -o mfsmaster=10.99.0.1)
  wait_for 30 "mfsmount $i" mounted "$PEERS/moosefs/mnt-$i"
  cairn+=,$PEERS/cairn/mnt-$i moosefs+=,$PEERS/moosefs/mnt-$i/goal3
done

ARGS=(--mounts "cairn=$cairn" --mounts "moosefs-3=$moosefs")
if [ "$HARNESS" = handovers.py ]; then ARGS+=(--mounts "one-mount=$PEERS/cairn/mnt,$PEERS/cairn/mnt"); fi
python3 "$HERE/$HARNESS" "${ARGS[@]}" "$@"
if [ "$HARNESS" = two_mounts.py ]; then
  echo
  python3 "$HERE/two_mounts.py" --requests "$PEERS/cairn/mnt"
fi
