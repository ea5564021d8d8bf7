#!/usr/bin/env bash
# Usage: deploy/quickstart.sh [--directory DIR] [--masters N] [MOUNTPOINT]
#
# Installs packages, builds Cairn, starts a local cluster with three chunkservers, mounts it on MOUNTPOINT (default
# /mnt/cairn), and copies a directory tree to it as a test. The cluster keeps running. It is safe to run the script
# again.
#
#   --directory DIR  directory of the cluster (default: ~/.local/share/cairn, for root /var/lib/cairn/local)
#   --masters N      number of masters: 1, 3 or 5 (default 1); missing ones are added
#
# The cluster belongs to the user who runs this script, also with sudo. The script itself calls sudo where it needs root.
#
# A build on the host needs Debian 12 or 13, with GCC 16 and CMake 4.4, or with micromamba to get them. Otherwise the
# script builds in a Debian container, and installs no packages on the host:
#
#   CAIRN_ENGINE        podman or docker (default: the first that works)
#   CAIRN_BUILD_BASE    the image to start from (default: Debian's official image debian:12-slim)
#   CAIRN_MICROMAMBA    an image with /bin/micromamba, which gets GCC and CMake (default: its makers' mambaorg/micromamba:2)
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
mountpoint=/mnt/cairn
masters=1
dir=()

usage() { sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"; }
step() { printf '\n== %s (%d:%02d)\n' "$*" $((SECONDS / 60)) $((SECONDS % 60)); }
fail() { echo "quickstart: $*" >&2; exit 1; }
while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) usage; exit 0 ;;
    --directory) dir=(--directory "$(realpath -m "${2:?--directory needs a directory}")"); shift ;;
    --masters) masters=${2:?--masters needs 1, 3 or 5}; shift ;;
    -*) echo "quickstart: unknown option $1" >&2; usage >&2; exit 2 ;;
    *) mountpoint=$1 ;;
  esac
  shift
done
[[ $masters =~ ^[135]$ ]] || fail "--masters $masters: use 1, 3 or 5"
mountpoint=$(realpath -ms "$mountpoint")

[[ ${CAIRN_ENGINE:-} =~ ^(podman|docker|)$ ]] || fail "CAIRN_ENGINE=$CAIRN_ENGINE: use podman or docker"
# shellcheck source=deploy/builder/engine.sh
. "$here/deploy/builder/engine.sh"

# Derived systems, such as Linux Mint, name the release of their base.
is_release() { grep -Eqs "^(VERSION|UBUNTU|DEBIAN)_CODENAME=\"?($1)\"?\$" /etc/os-release; }
# A build on the host needs apt, lld 22 and libraft 0.22.1. Later releases of Ubuntu may have them, but are not tested.
if ! command -v apt-get >/dev/null || is_release 'buster|bullseye|bionic|focal|jammy|noble|oracular'; then
  in_container=true
elif ! "$here/deploy/install-toolchain.sh" --possible gcc cmake; then
  echo "PATH has neither GCC 16 and CMake 4.4, nor micromamba to get them (see \"Compiler\" in docs/install.md)." >&2
  in_container=true
elif is_release 'bookworm|trixie' || [ -e "$here/build/release/CMakeCache.txt" ] || [ -z "$(installed_engines)" ]; then
  in_container=false
else
  in_container=true
fi

user=$(id -un)
drop_root=()
# Not in a root shell that sudo has started. Mounts have their control sockets in XDG_RUNTIME_DIR.
if [ "$(id -u)" = 0 ] && [ "${SUDO_UID:-0}" != 0 ] && [ "$(cat "/proc/$PPID/comm")" = sudo ]; then
  user=$SUDO_USER
  drop_root=(setpriv "--reuid=$SUDO_UID" "--regid=$SUDO_GID" --init-groups)
  command -v setpriv >/dev/null || drop_root=(sudo --preserve-env -u "$user")
  drop_root+=(env "USER=$user" "LOGNAME=$user" "HOME=$(getent passwd "$SUDO_UID" | cut -d: -f6)")
  if [ -d "/run/user/$SUDO_UID" ]; then drop_root+=("XDG_RUNTIME_DIR=/run/user/$SUDO_UID"); fi
fi
# The user's proxy settings, which sudo and Docker's builds would drop.
proxy_variables=()
for name in {http,https,no}_proxy {HTTP,HTTPS,NO}_PROXY; do
  if [ -n "${!name:-}" ]; then proxy_variables+=("$name"); fi
done
as_user() { "${drop_root[@]}" "$@"; }
as_root() {
  if [ "$(id -u)" = 0 ]; then
    "$@"
  else
    command -v sudo >/dev/null || fail "run this script as root or install sudo: '$*' needs root"
    sudo "${proxy_variables[@]/#/--preserve-env=}" "$@"
  fi
}
is_mounted() { grep -qF " ${mountpoint// /\\040} " /proc/mounts; }

# The clone may belong to root, or contain files that 'sudo tests/run.sh' has built.
build_as=as_user
for path in "$here" "$here"/build{,/container,/release,/release/.ninja_log}; do
  [ ! -e "$path" ] || as_user test -w "$path" || build_as=as_root
done

run_as=as_user
if $in_container; then
  [[ $here != *:* ]] || fail "containers cannot use a path with a colon: move or rename $here"
  choose_engine $build_as
  if [ "$user" != root ] && ! command -v fusermount3 >/dev/null; then
    echo "Without the package fuse3, only root can mount, so the cluster will belong to root."
    echo "If it should belong to $user, press Ctrl-C, install fuse3, and run this script again."
    run_as=as_root user=root
  fi
fi

[ -c /dev/fuse ] || as_root modprobe fuse || true
[ -c /dev/fuse ] || fail "/dev/fuse does not exist: this machine or container cannot mount FUSE filesystems"
$run_as test -w /dev/fuse || fail "$user cannot open /dev/fuse: run 'chmod 666 /dev/fuse' as root, or run this script in a root shell"

if is_mounted && $run_as test -e "$mountpoint" && ! $run_as test -w "$mountpoint"; then
  fail "$mountpoint is already a mount, and $user cannot write to it: unmount it, or choose another directory (--help)"
fi

if $in_container; then
  step "Installing packages in a Debian image, with ${engine[-1]}"
  prepare_image "$here"
  step "Building Cairn in a container"
  build_in_container $build_as "$here"
else
  step "Installing packages"
  "$here/deploy/install-deps.sh" --build --run
  step "Building Cairn"
  # The build directory of an earlier release remembers another compiler.
  $build_as cmake -S "$here" --preset release &>/dev/null || $build_as cmake -S "$here" --preset release --fresh >/dev/null ||
    fail "cmake failed; for its output run 'cmake --preset release' in $here"
  $build_as "$here/deploy/build-with-progress.sh" "$here/build/release" cairn cairn-master cairn-chunkserver
fi
cairn=$here/build/release/bin/cairn

step "Starting a local cluster and mounting it on $mountpoint"
# Users can mount only on directories that they can write to.
if ! is_mounted; then
  $run_as mkdir -p "$mountpoint" 2>/dev/null || as_root mkdir -p "$mountpoint"
  if ! $run_as test -w "$mountpoint" && [ -z "$(ls -A "$mountpoint")" ]; then as_root chown "$user:" "$mountpoint"; fi
fi
$run_as "$cairn" local up "${dir[@]}" --masters "$masters" --mount "$mountpoint"

step "Copying a directory tree to it and comparing the copy"
copy=$mountpoint/quickstart
$run_as rm -rf "$copy"
$run_as mkdir "$copy"
# Minimal systems have neither diff nor find.
# shellcheck disable=SC2016  # the inner shell expands them
checksums() { $run_as bash -O globstar -O dotglob -ec 'cd "$0"; for f in {fs,docs}/**; do [ ! -f "$f" ] || set -- "$@" "$f"; done; sha256sum "$@"' "$1"; }
$run_as cp -a "$here/fs" "$here/docs" "$copy/"
original=$(checksums "$here")
[ "$(checksums "$copy")" = "$original" ] || fail "the files in $copy differ from those in $here"
echo "$(wc -l <<<"$original") files copied; all are identical"

step "The cluster is running. To continue in this shell:"
show() { printf '  %-60s # %s\n' "$1" "$2"; }
options=
if [ ${#dir[@]} -gt 0 ]; then options=$(printf ' %q' "${dir[@]}"); fi
if [ $run_as = as_root ]; then show "sudo -s" "the cluster belongs to root"; fi
echo "  export PATH=\"$here/build/release/bin:\$PATH\""
show "cairn status" "servers, free space, chunk health, mounts"
show "cairn info $(printf %q "$copy")/docs/install.md" "the file's chunks and the servers that store them"
show "cairn local down$options" "unmount and stop; the data stays"
show "cairn local up$options --mount $(printf %q "$mountpoint")" "start again"
show "cairn dashboard" "prints a link to a web page that shows the cluster"
