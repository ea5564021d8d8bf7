#!/bin/bash
# up-cairn-three-masters.sh: up-cairn.sh for a further cluster below $PEERS/three-masters. It runs a copy of the
# programs: those that two clusters share would stay cached in the cold workloads.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
CAIRN_BIN=${CAIRN_BIN:-$(cd "$(dirname "$0")/../../.." && pwd)/build/release/bin}
B=$PEERS/three-masters
install -D -t "$B/bin" "$CAIRN_BIN"/{cairn,cairn-master,cairn-chunkserver}
CAIRN_MASTER_COUNT=3 PEERS=$B CAIRN_BIN=$B/bin exec "$(dirname "$0")/up-cairn.sh"
