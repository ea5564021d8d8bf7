#!/usr/bin/env bash
# Builds the packages cairn, cairn-master and cairn-chunkserver. See docs/internals/releases.md.
set -euo pipefail

usage() {
  cat <<'USAGE'
usage: deploy/build-packages.sh [--portable [--arch amd64|arm64]] [--build FOLDER] [--out FOLDER]

Builds .deb files for Debian 12 and Ubuntu 24.04 or later, with cairn-csi if that was built.

  --portable  instead, an archive, .deb and .rpm files for all systems with glibc 2.28 or later. Needs Debian 12 on
              x86-64, and micromamba
  --arch      their processor (default: amd64)
  --build     what was built (default: build/release or build/arm64, which is built now, with what that needs)
  --out       where the packages go (default: build/packages or build/portable)

Prints the packages' paths.
USAGE
}

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
build=
out=
portable=false
arch=
while [ $# -gt 0 ]; do
  case $1 in
    --portable) portable=true ;;
    --arch) arch=${2:?--arch needs amd64 or arm64}; shift ;;
    --build) build=${2:?--build needs a folder}; shift ;;
    --out) out=${2:?--out needs a folder}; shift ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
  shift
done

if $portable; then
  exec "$root/deploy/portable/build.sh" "${arch:-amd64}" "${out:-$root/build/portable}" "$build"
elif [ -n "$arch" ]; then
  echo "build-packages: --arch needs --portable" >&2
  exit 2
fi
out=${out:-$root/build/packages}

"$root/deploy/install-deps.sh" --package >&2
if [ -z "$build" ]; then
  "$root/deploy/install-deps.sh" --build --csi >&2
  build=$root/build/release
  cmake -S "$root" --preset release >&2
  cmake --build "$build" --target cairn cairn-master cairn-chunkserver cairn-csi >&2
elif [ ! -x "$build/bin/cairn" ]; then
  echo "build-packages: $build has no programs: cmake --preset release && cmake --build --preset release" >&2
  exit 1
fi
build=$(cd "$build" && pwd)
mkdir -p "$out"
out=$(cd "$out" && pwd)

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
"$root/deploy/install-tree.sh" "$build" "$tree/usr"
rm -f "$out"/cairn*.deb
# Later commits have later versions, so that apt upgrades from one to the next.
version=$("$build/bin/cairn" --version)
"$root/deploy/pack-debs.sh" "$tree/usr" "${version#cairn }-$("$root/deploy/package-revision.sh")" "$out"
