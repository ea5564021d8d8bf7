#!/bin/bash
# remount.sh cairn | cairn-three-masters | other-cairn | moosefs | seaweedfs | gluster [1|3] | ceph: unmounts a running
# peer and mounts it again, so that the client has no caches.
. "$(dirname "$0")/common.sh"
client() { # client MOUNTPOINT PIDFILE
  unmount "$1"; stop_pid "$2" 20
}
case ${1:-} in
  cairn)
    CAIRN_BIN=${CAIRN_BIN:-$(cd "$(dirname "$0")/../../.." && pwd)/build/release/bin}
    "$CAIRN_BIN/cairn" umount "$PEERS/cairn/mnt"
    "$CAIRN_BIN/cairn" local up --directory "$PEERS/cairn/data" --mount "$PEERS/cairn/mnt";;
  cairn-three-masters) b=$PEERS/three-masters; PEERS=$b CAIRN_BIN=$b/bin exec "$0" cairn;;
  other-cairn) PEERS=$PEERS/other CAIRN_BIN=$OTHER_BIN exec "$0" cairn;;
  moosefs)
    # An unmounted mfsmount idles for 2 s before it ends. Do not wait for that.
    client "$PEERS/moosefs/mnt" "$PEERS/moosefs/run/unmounted.pid"
    if [ -e "$PEERS/moosefs/run/mount.pid" ]; then mv "$PEERS/moosefs/run/"{mount,unmounted}.pid; fi
    mount_moosefs;;
  seaweedfs) client "$PEERS/seaweedfs/mnt" "$PEERS/seaweedfs/run/mount.pid"; mount_seaweedfs;;
  gluster) for r in ${2:-1 3}; do client "$PEERS/gluster/mnt$r" "$PEERS/gluster/run/mount$r.pid"; mount_gluster "$r"; done;;
  ceph) client "$PEERS/ceph/mnt" "$PEERS/ceph/run/mount.pid"; mount_ceph;;
  *) die "usage: remount.sh cairn | cairn-three-masters | other-cairn | moosefs | seaweedfs | gluster [1|3] | ceph";;
esac
