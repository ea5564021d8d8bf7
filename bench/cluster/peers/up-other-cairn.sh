#!/bin/bash
# up-other-cairn.sh: up-cairn.sh for a second cluster below $PEERS/other, with the programs in $OTHER_BIN.
PEERS=${PEERS:-/tmp/peers}/other CAIRN_BIN=${OTHER_BIN:?the directory with the programs of the other build} \
  exec "$(dirname "$0")/up-cairn.sh" "$@"
