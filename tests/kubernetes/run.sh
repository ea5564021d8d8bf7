#!/usr/bin/env bash
# tests/run.sh --kubernetes [CHECK...]: installs the programs of Kubernetes, builds Cairn and its image, and runs
# chart_checks.py, and checks.py in namespaces. With CAIRN_BUILD_DIR, it takes that build as it is. See docs/internals/testing.md.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=$(realpath -m "${CAIRN_BUILD_DIR:-$root/build/release}")
logs=$root/build/kubernetes/log
old_chart=aff30d72  # 0.4.0

fail() { echo "run.sh --kubernetes: $*" >&2 && exit 1; }

if [ "$(id -u)" != 0 ] || [ ! -c /dev/fuse ]; then fail "it needs root and /dev/fuse"; fi
"$root/deploy/install-deps.sh" --build --run --check --kubernetes

# Root in the lab is an ordinary user outside, and may not be able to read the clone.
lab=$(mktemp -d /var/tmp/cairn-kubernetes-XXXXXX)
trap 'rm -rf --one-file-system "$lab"' EXIT
mkdir "$lab/source" "$lab/bin" "$lab/old"
/usr/bin/python3 "$root/tests/kubernetes/programs.py" "$lab/bin"
[ $# -gt 0 ] || PATH=$lab/bin:$PATH /usr/bin/python3 "$root/tests/kubernetes/chart_checks.py"
if [ -z "${CAIRN_BUILD_DIR:-}" ]; then
  cmake -S "$root" --preset release >/dev/null
  cmake --build "$build" --target cairn cairn-master cairn-chunkserver cairn-csi steady_writer whole_ids
fi

(cd "$root" && cp -r --parents tests/kubernetes tests/{system,support}/*.py deploy/helm fs/csi/*.proto docs/kubernetes*.md "$lab/source")
git -C "$root" archive "$old_chart:deploy/helm/cairn" | tar -x -C "$lab/old" ||
  fail "the history has no $old_chart: run 'git fetch --unshallow'"
CAIRN_BUILD_DIR=$build /usr/bin/python3 "$root/tests/kubernetes/build_image.py" "$lab/cairn.tar"
cp "$build/tests/libwhole_ids.so" "$lab"
for program in "$build/bin/cairn" "$build/tests/steady_writer"; do
  llvm-strip-22 --strip-debug -o "$lab/bin/${program##*/}" "$program"
done
if [ -n "${CAIRN_SIDECARS:-}" ]; then cp -rL "$CAIRN_SIDECARS" "$lab/sidecars"; fi
chmod -R a+rX "$lab"

status=0
/usr/bin/python3 "$root/tests/kubernetes/enter.py" "$lab" /usr/bin/python3 source/tests/kubernetes/checks.py "$@" || status=$?
[ $# -gt 0 ] || CAIRN_BIN_DIR=$build/bin /usr/bin/python3 "$root/tests/system/csi_test.py" the_quick_start_needs_no_grpc || status=$?
if [ "$status" != 0 ] && [ -d "$lab/log" ]; then
  rm -rf "$logs" && mkdir -p "${logs%/*}" && cp -r "$lab/log" "$logs"
  echo "The logs are in $logs."
fi
exit "$status"
