#!/usr/bin/env bash
# Usage: install-tree.sh BUILD TREE [PROGRAMS]
#
# Writes everything that Cairn's packages install below /usr into TREE. The man pages and completions come from the
# programs in the directory PROGRAMS (default: BUILD/bin), which must run on this machine.
set -euo pipefail
deploy=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
build=$1 tree=$2 programs=${3:-$1/bin}
umask 022

cmake --install "$build" --prefix "$tree" >/dev/null
if [ -e "$programs/cairn-csi" ]; then cmake --install "$build" --prefix "$tree" --component csi >/dev/null; fi

# The manual's pages are installed beside README.md.
sed -i -E 's#\]\(docs/#](#g; s#\]\(\.\./(README|CHANGELOG)#](\1#g' "$tree"/share/doc/cairn/*.md

mkdir -p "$tree"/share/{bash-completion/completions,fish/vendor_completions.d,zsh/site-functions,man/man8}
"$programs/cairn" completion bash >"$tree/share/bash-completion/completions/cairn"
"$programs/cairn" completion fish >"$tree/share/fish/vendor_completions.d/cairn.fish"
cp "$deploy/zsh/_cairn" "$tree/share/zsh/site-functions/_cairn"
python3 "$deploy/man_pages.py" "$programs" "$tree/share/man/man1"
mv "$tree"/share/man/man1/*.8 "$tree/share/man/man8"
