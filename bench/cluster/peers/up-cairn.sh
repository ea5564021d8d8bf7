#!/bin/bash
# up-cairn.sh: starts a local Cairn cluster (one master, three chunkservers, goal 3), mounted on $PEERS/cairn/mnt.
# CAIRN_BIN is the directory of the programs (default: this repository's release build). With CAIRN_TCP=1, the programs
# use TCP with TLS on the loopback interface, as between machines, instead of Unix sockets. With CAIRN_COMPRESS=1, the
# chunkservers compress. CAIRN_MASTER_COUNT changes the number of masters.
. "$(dirname "$0")/common.sh"
CAIRN_BIN=${CAIRN_BIN:-$(cd "$(dirname "$0")/../../.." && pwd)/build/release/bin}
[ -x "$CAIRN_BIN/cairn" ] || die "no $CAIRN_BIN/cairn: build with 'cmake --preset release && cmake --build --preset release' first"
mkdir -p "$PEERS/cairn/mnt"
"$CAIRN_BIN/cairn" local up --directory "$PEERS/cairn/data" ${CAIRN_TCP:+--tcp} ${CAIRN_COMPRESS:+--compress} \
  --masters "${CAIRN_MASTER_COUNT:-1}" --mount "$PEERS/cairn/mnt"
mounted "$PEERS/cairn/mnt" || die "cairn local up did not mount $PEERS/cairn/mnt"
echo "cairn up: $PEERS/cairn/mnt (goal 3)"
