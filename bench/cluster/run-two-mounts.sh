#!/bin/bash
# run-two-mounts.sh [two_mounts.py options]: measures Cairn and MooseFS, each with two mounts on this machine, with
# two_mounts.py, then Cairn's requests per file. Stops everything at the end, unless KEEP=1.
# With HARNESS=handovers.py, runs that benchmark instead, also with both processes on one mount of Cairn.
set -eu
HERE=$(cd "$(dirname "$0")" && pwd)
PEERS=${PEERS:-/tmp/peers}; export PEERS
. "$HERE/peers/common.sh"
CAIRN_BIN=${CAIRN_BIN:-$(cd "$HERE/../.." && pwd)/build/release/bin}; export CAIRN_BIN
second() { echo "$PEERS/$1/second"; }

down() {
  if mounted "$(second cairn)"; then "$CAIRN_BIN/cairn" umount "$(second cairn)" || true; fi
  unmount "$(second moosefs)"
  stop_pid "$PEERS/moosefs/run/second.pid" 5
  "$HERE/peers/down-cairn.sh" --wipe || true
  "$HERE/peers/down-moosefs.sh" --wipe || true
}
down >/dev/null 2>&1
if [ "${KEEP:-0}" != 1 ]; then trap down EXIT; fi

"$HERE/peers/up-cairn.sh"
mkdir -p "$(second cairn)"
"$CAIRN_BIN/cairn" mount "unix:$PEERS/cairn/data/run/master.sock" "$(second cairn)"
"$HERE/peers/up-moosefs.sh" 3
mkdir -p "$(second moosefs)"
spawn "$PEERS/moosefs/run/second.pid" "$PEERS/moosefs/log/second.log" peers-mfs mfsmount -f "$(second moosefs)" -o mfsmaster=10.99.0.1
wait_for 30 "the second mfsmount" mounted "$(second moosefs)"

MOUNTS=(--mounts "cairn=$PEERS/cairn/mnt,$(second cairn)"
  --mounts "moosefs-3=$PEERS/moosefs/mnt/goal3,$(second moosefs)/goal3")
if [ "${HARNESS:-}" = handovers.py ]; then
  python3 "$HERE/handovers.py" "${MOUNTS[@]}" --mounts "one-mount=$PEERS/cairn/mnt,$PEERS/cairn/mnt" "$@"
  exit
fi
python3 "$HERE/two_mounts.py" "${MOUNTS[@]}" "$@"
echo
python3 "$HERE/two_mounts.py" --requests "$PEERS/cairn/mnt"
