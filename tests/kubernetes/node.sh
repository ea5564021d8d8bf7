#!/usr/bin/env bash
# node.sh NUMBER: process 1 of a node of lab.py, in the node's directory. Runs containerd and the kubelet.
set -eu
number=$1
hostname "node$number"
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t tmpfs tmpfs /run
mkdir lib log
mount --bind lib /var/lib
mount --bind log /var/log
# The kubelet needs to see cgroups. They are read-only, so pods have no limits.
if grep -qv '^0::' /proc/self/cgroup; then
  mount -t tmpfs tmpfs /sys/fs/cgroup
  grep -v '^0::' /proc/self/cgroup | while IFS=: read -r _ controllers _; do
    mkdir "/sys/fs/cgroup/${controllers#name=}"
    mount -t cgroup -o "ro,${controllers/name=/none,name=}" cgroup "/sys/fs/cgroup/${controllers#name=}"
  done
else
  mount -t cgroup2 -o ro cgroup2 /sys/fs/cgroup
fi
mount --make-rshared /

until ip link set eth0 up 2>/dev/null; do sleep 0.1; done
ip link set lo up
ip address add "10.250.0.1$number/24" dev eth0
ip route add default via 10.250.0.1

containerd --config containerd.toml &>"../log/containerd$number" &
until ctr version &>/dev/null; do sleep 0.2; done
ctr --namespace k8s.io images import ../images.tar
kubelet --config kubelet.json --kubeconfig ../kubeconfig --node-ip "10.250.0.1$number" &>"../log/kubelet$number" &
wait
