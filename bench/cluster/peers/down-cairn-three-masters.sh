#!/bin/bash
# down-cairn-three-masters.sh [--wipe]: down-cairn.sh for the cluster below $PEERS/three-masters.
set -eu
B=${PEERS:-/tmp/peers}/three-masters
PEERS=$B CAIRN_BIN=$B/bin "$(dirname "$0")/down-cairn.sh" "$@"
if [ "${1:-}" = --wipe ]; then rm -rf "$B"; fi
