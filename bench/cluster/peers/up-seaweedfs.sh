#!/bin/bash
# up-seaweedfs.sh: starts a master, three volume servers and a filer, and mounts $PEERS/seaweedfs/mnt with `weed mount`.
# Each file has three copies, and telemetry is off. All other settings that affect speed are as shipped.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
need weed curl ip nsenter
B=$PEERS/seaweedfs NS=peers-weed IP=127.0.0.1
mkdir -p "$B/log" "$B/run" "$B/master" "$B/filer"
ns_up $NS

start() { # start NAME ARGUMENT...
  spawn "$B/run/$1.pid" "$B/log/$1.log" $NS weed -logtostderr=true "${@:2}"
}
ask() { in_ns $NS curl --noproxy '*' -fsS -m 5 "http://$IP:$1"; }

# 002: two more copies, on other servers of the same rack
start master master -ip $IP -mdir "$B/master" -peers none -telemetry=false -defaultReplication 002
wait_for 60 "the SeaweedFS master" ask 9333/dir/status
for i in 1 2 3; do
  mkdir -p "$B/volume$i"
  start "volume$i" volume -ip $IP -port "808$i" -master $IP:9333 -dir "$B/volume$i" -preStopSeconds 0
done
start filer filer -ip $IP -master $IP:9333 -defaultStoreDir "$B/filer" -localSocket "$B/run/filer.sock"
wait_for 60 "the filer" ask 8888/

mount_seaweedfs
# For its first 15 s, a master delays new volumes, and writes may fail. Then create the volumes before any measurement.
sleep 17
wait_for 60 "the first write" dd if=/dev/urandom of="$B/mnt/ready" bs=4k count=1 conv=fsync
echo "seaweedfs up: $B/mnt (three copies)"
