#!/bin/bash
# down-seaweedfs.sh [--wipe]: unmount, stop everything; --wipe also deletes the data.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
B=$PEERS/seaweedfs
unmount "$B/mnt"
for name in mount filer volume1 volume2 volume3 master; do stop_pid "$B/run/$name.pid" 2; done
ns_down peers-weed
if [ "${1:-}" = --wipe ]; then rm -rf "$B"; fi
echo "seaweedfs down"
