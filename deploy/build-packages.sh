#!/usr/bin/env bash
# Builds the Debian packages cairn, cairn-master, cairn-chunkserver and, if it was built, cairn-csi. They run on Debian
# 12 and later, and on Ubuntu 24.04 and later.
set -euo pipefail

usage() {
  cat <<'USAGE'
usage: deploy/build-packages.sh [--build FOLDER] [--out FOLDER]

  --build   what was built (default: build/release, which is built now, with what that needs)
  --out     where the packages go (default: build/packages)

Prints the packages' paths.
USAGE
}

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
build=
out=$root/build/packages
while [ $# -gt 0 ]; do
  case $1 in
    --build) build=${2:?--build needs a folder}; shift ;;
    --out) out=${2:?--out needs a folder}; shift ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
  shift
done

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

# Later commits have later versions, so that apt upgrades from one to the next.
version=$("$build/bin/cairn" --version | sed 's/^cairn //')
date=$(git -C "$root" log -1 --format=%cD 2>/dev/null || date -R)

staging=$(mktemp -d)
trap 'rm -rf "$staging"' EXIT
cp -r "$root/deploy/debian" "$staging/debian"
cat >"$staging/debian/changelog" <<CHANGELOG
cairn ($version) unstable; urgency=medium

  * See /usr/share/doc/cairn/CHANGELOG.md.

 -- Cairn <root@localhost>  $date
CHANGELOG
rm -f "$out"/cairn*.deb
(cd "$staging" && CAIRN_SOURCE=$root CAIRN_BUILD=$build CAIRN_OUT=$out debian/rules binary >&2)
for package in cairn cairn-master cairn-chunkserver cairn-csi; do
  [ ! -e "$build/bin/$package" ] || echo "$out/${package}_${version}_$(dpkg --print-architecture).deb"
done
