#!/bin/sh
# Usage: checks.sh GROUP...
#
# Checks the release's programs in a guest of guest.py, which has only busybox. The groups:
#   mounts        a cluster with TLS, used through two mounts
#   write_store   leaves a stopped cluster with a snapshot and coded files in /srv
#   read_store    starts that cluster, and reads it, also without two of its chunkservers
# shellcheck disable=SC2317  # the functions are called by name
export PATH=/bin HOME=/root
busybox --install -s /bin
ip link set lo up
a=/tmp/a b=/tmp/b local=/tmp/local
mkdir -p $a $b $local/tree/below
failed=0

check() {
  for name in "$@"; do
    (set -ex; "$name") >/tmp/output 2>&1
    # shellcheck disable=SC2181  # in a condition, set -e would have no effect
    if [ $? = 0 ]; then echo "ok      $name"; else echo "FAILED  $name"; tail -n 12 /tmp/output /run/cairn/mounts/*.log; failed=1; fi
  done
}

# `!` alone does not end a script with set -e.
fails() { if "$@"; then return 1; fi; }

eventually() {
  for _ in $(seq 180); do
    if "$@"; then return 0; fi
    sleep 1
  done
  return 1
}

run_file() { grep -lx "mountpoint=$1" /run/cairn/mounts/*.mount; }
masters() { sed -n 's/^masters=//p' "$(run_file $a)"; }
mount_process() { sed -n 's/^pid=//p' "$(run_file "$1")"; }

# ---------------------------------------------------------------- mounts

a_cluster_starts_whatever_openssl_cnf_says() {
  printf 'openssl_conf = top\n[top]\nproviders = list\n[list]\nnull = null\n[null]\nactivate = 1\n' >/tmp/openssl.cnf
  OPENSSL_CONF=/tmp/openssl.cnf cairn local up --tcp --directory /tmp/cluster --mount $a
}

a_mount_keeps_no_file_of_its_caller() {
  cairn mount "$(masters)" $b 9>/tmp/held
  readlink "/proc/$(mount_process $b)/exe"
  [ -z "$(find "/proc/$(mount_process $b)/fd" -type l -exec readlink {} \; | grep /tmp/held || true)" ]
}

files_arrive_on_the_other_mount() {
  for n in $(seq 30); do seq $((n * n * 5)) >"$local/tree/below/$n"; done
  mkfifo -m 640 $local/tree/fifo
  head -c 5000001 /dev/urandom >$local/large
  cp -a $local/tree $local/large $a
  sync $a/large
  diff -r $local/tree/below $b/tree/below
  cmp $local/large $b/large
}

cached_pages_are_replaced() {
  for file in $local/large $a/large; do
    echo written | dd of=$file bs=1 seek=70001 conv=notrunc
    calls map $file 196605
  done
  cmp $local/large $b/large
}

appends_of_many_pieces_stay_whole() {
  calls append $a/log a &
  calls append $b/log b
  wait $!
  [ "$(grep -Ecx 'a{100}|b{100}' $a/log)" = 200 ]
}

names_change_on_the_other_mount() {
  test -e $b/tree/below/1
  mv $a/tree/below/1 $a/moved
  test ! -e $b/tree/below/1
  ln $b/moved $b/hard
  ln -s hard $a/soft
  cmp $b/soft $local/tree/below/1
}

programs_run_from_a_mount() {
  cp /bin/busybox $a/busybox
  $b/busybox true
}

only_the_owner_sets_flags() { calls flags $a/moved; }

clones_are_equal() {
  cairn clone $a/large $a/clone
  cmp $local/large $b/clone
}

snapshots_restore_files_and_fifos() {
  cairn snapshot create $a/tree one
  rm $a/tree/below/2 $a/tree/fifo
  cairn snapshot restore $a/tree/.snapshots/one/below/2
  cairn snapshot restore $a/tree/.snapshots/one/fifo
  cmp $local/tree/below/2 $b/tree/below/2
  [ "$(stat -c %A $b/tree/fifo)" = prw-r----- ]
}

user_names_come_from_the_modules_of_glibc() {
  cairn quota set $a --user alice --files 1000
  fails cairn quota set $a --user bob --files 1000
}

open_files_survive_a_remount_and_a_kill() {
  exec 7>>$a/open
  echo 1 >&7
  cairn remount $a 7>&-
  echo 2 >&7
  kill -9 "$(mount_process $a)"
  echo 3 >&7
  seq 3 | cmp - $b/open
}

purge_stays_on_its_mount() {
  mkdir -p $a/old/inner
  mount -t tmpfs none $a/old/inner
  touch $a/old/inner/kept
  fails cairn purge $a/old
  test -e $a/old/inner/kept
  umount $a/old/inner
  cairn purge $a/old
  test ! -e $b/old
}

the_trace_names_errors() { cairn trace $a -- sh -c "rmdir $a/tree; true" 2>&1 | grep ENOTEMPTY; }

the_cluster_is_healthy_and_stops() {
  eventually cairn status
  cairn umount $b
  cairn local down --directory /tmp/cluster
}

mounts() {
  export CAIRN_TLS_DIR=/tmp/cluster/tls
  check a_cluster_starts_whatever_openssl_cnf_says a_mount_keeps_no_file_of_its_caller files_arrive_on_the_other_mount \
    cached_pages_are_replaced appends_of_many_pieces_stay_whole names_change_on_the_other_mount programs_run_from_a_mount \
    only_the_owner_sets_flags clones_are_equal snapshots_restore_files_and_fifos user_names_come_from_the_modules_of_glibc \
    open_files_survive_a_remount_and_a_kill purge_stays_on_its_mount the_trace_names_errors the_cluster_is_healthy_and_stops
  unset CAIRN_TLS_DIR
}

# ---------------------------------------------------------------- stores

store_up() { cairn local up --directory /srv/store --chunkservers 6 --mount $a; }
only_parts_are_left() {
  cairn info --json $a/cold/data | grep -q '"cold": *"coded"' && cairn status --json | grep -q '"garbage": *0[,}]'
}

a_store_is_written() {
  rm -rf /srv/store
  store_up
  mkdir $a/cold $a/warm
  head -c 3000001 /dev/urandom >$a/cold/data
  seq 50000 >$a/warm/näme
  cairn snapshot create $a/warm before
  echo later >>$a/warm/näme
  (cd $a && sha256sum cold/data warm/näme warm/.snapshots/before/näme) >/srv/sums
  cairn sync
  cairn goal set -r --now $a/cold 4+2
  eventually only_parts_are_left
  cairn local down --directory /srv/store
}

has_its_sums() { (cd "$1" && sha256sum -c /srv/sums); }

the_store_opens() {
  store_up
  has_its_sums $a
  cairn fsck
}

# One of the two pairs has a part with data, which must then be computed.
missing_parts_are_decoded() {
  for pair in "1 2" "3 4"; do
    eventually cairn status
    for n in $pair; do kill -9 "$(cut -d' ' -f1 "/srv/store/run/chunkserver-$n.pid")"; done
    cairn mount "$(masters)" $b
    has_its_sums $b
    cairn umount $b
    store_up
  done
  cairn local down --directory /srv/store
}

write_store() { check a_store_is_written; }
read_store() { check the_store_opens missing_parts_are_decoded; }

echo "Linux $(uname -rm), pages of $(calls pages) bytes"
for group in "$@"; do "$group"; done
[ $failed = 1 ] || echo "all checks have passed"
exit $failed
