#!/usr/bin/env bash
# Installs ESLint and TypeScript into node_modules/ of this clone, in the versions of package-lock.json. Calls npm only if
# they are missing, or if that file has changed. `deploy/install-deps.sh --check` supplies Node.js, and calls this script.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

fail() { printf 'install-linters: %s\n' "$*" >&2; exit 1; }

installed=node_modules/.installed-lock.json
! cmp -s package-lock.json "$installed" || exit 0

node=$(command -v node) || fail "Node.js is missing: run deploy/install-deps.sh --check"
# install-toolchain.sh links only the command node. The npm of that Node.js is next to the link's target.
npm=$(PATH=$(dirname "$(readlink -f "$node")"):$PATH command -v npm) || fail "npm is missing: install it together with Node.js"
echo "install-linters: installing ESLint and TypeScript into node_modules/"
status=0
"$npm" ci --include=dev --no-audit --no-fund && cp package-lock.json "$installed" || status=$?
# After a run with sudo, the clone's owner can still update them.
if [ -d node_modules ] && [ "$(stat -c %u .)" = "${SUDO_UID:-}" ]; then chown -hR "$SUDO_UID:$SUDO_GID" node_modules; fi
[ "$status" = 0 ] || fail "npm cannot install the linters; its errors above give the reason. Check the network and the proxy (https_proxy)"
