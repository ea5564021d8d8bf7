#!/bin/bash
# up-other-cairn.sh: up-cairn.sh for a second cluster below $PEERS/other, with the programs in $OTHER_BIN. It never
# compresses, so that it can be compared with a cluster that does.
CAIRN_COMPRESS='' PEERS=${PEERS:-/tmp/peers}/other CAIRN_BIN=${OTHER_BIN:?the directory with the programs of the other build} \
  exec "$(dirname "$0")/up-cairn.sh" "$@"
