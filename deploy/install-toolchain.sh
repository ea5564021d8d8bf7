#!/usr/bin/env bash
# Usage: deploy/install-toolchain.sh [--possible] [gcc] [cmake] [node]
#
# Makes sure that PATH has GCC 16, CMake 4.4 or Node.js 26, or later versions. Debian 12 and 13 have older ones, so
# micromamba gets each missing tool from conda-forge. deploy/install-deps.sh calls this script.
#
# The tools go to lib/cairn-toolchain in CAIRN_TOOLCHAIN_PREFIX (default: /usr/local), and these commands to its bin:
# gcc-16, g++-16, cmake, ctest and node. The system's gcc stays the default compiler.
#
#   --possible  install nothing, and exit with 0 if PATH has the tools or micromamba
set -euo pipefail

declare -A minimum=([gcc]=16 [cmake]=4.4 [node]=26)
declare -A title=([gcc]=GCC [cmake]=CMake [node]=Node.js)
declare -A conda_package=([cmake]=cmake [node]=nodejs)
case $(uname -m) in
  x86_64) conda_package[gcc]=gxx_impl_linux-64 ;;
  *) conda_package[gcc]=gxx_impl_linux-$(uname -m) ;;
esac
prefix=${CAIRN_TOOLCHAIN_PREFIX:-/usr/local}
umask 022

usage() { sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"; }
fail() { printf 'install-toolchain: %s\n' "$*" >&2; exit 1; }

as_owner() {
  if mkdir -p "$prefix"/{bin,lib} 2>/dev/null && [ -w "$prefix/bin" ] && [ -w "$prefix/lib" ]; then
    "$@"
  elif command -v sudo >/dev/null; then
    sudo --preserve-env=http_proxy,https_proxy,no_proxy "$@"
  else
    fail "cannot write to $prefix: run this script as root, or install sudo"
  fi
}

# Prints the version of a tool, or nothing. It looks for the compiler as cmake/gcc.cmake does.
version_of() {
  hash -r
  case $1 in
    gcc) "$(command -v "g++-${minimum[gcc]}" || echo g++)" -dumpfullversion ;;
    *) "$1" --version ;;
  esac 2>/dev/null | grep -Eo -m 1 '[0-9]+(\.[0-9]+)+' || true
}

is_recent() { printf '%s\n' "${minimum[$1]}" "$(version_of "$1")" | sort --version-sort --check=quiet; }

install_tool() {
  local tool=$1 home=$prefix/lib/cairn-toolchain/$1 needed="${title[$1]} ${minimum[$1]}" found micromamba name
  found=$(version_of "$tool")
  micromamba=$(command -v micromamba) ||
    fail "Cairn needs $needed or later, and PATH has ${found:-none}. Install it. Or put micromamba, a single program, into
  /usr/local/bin (see the installation page of Mamba's manual): this script then gets $needed from conda-forge.
  Note that sudo has its own PATH."
  echo "install-toolchain: getting $needed from conda-forge, into $home"
  as_owner rm -rf "$home"
  as_owner "$micromamba" create --yes --quiet --root-prefix "$home.downloads" --prefix "$home" --override-channels \
    --channel conda-forge "${conda_package[$tool]}=${minimum[$tool]}" ||
    fail "micromamba cannot get $needed: check the network and the proxy (https_proxy), or install $needed yourself"
  as_owner rm -rf "$home.downloads"
  case $tool in
    gcc)
      # With this file, every program would look for its libraries in $home first.
      as_owner rm -f "$home"/lib/gcc/*/*/specs
      # Without this option, the compiler would use conda-forge's glibc, and would not find Debian's libraries.
      for name in gcc g++; do
        printf '#!/usr/bin/env bash\nexec %q --sysroot=/ "$@"\n' "$home/bin/$(uname -m)-conda-linux-gnu-$name" |
          as_owner install -m 755 /dev/stdin "$prefix/bin/$name-${minimum[gcc]}"
      done
      ;;
    cmake) link_commands "$home"/bin/{cmake,ctest} ;;
    node) link_commands "$home/bin/node" ;;
  esac
  is_recent "$tool" || fail "$needed is in $prefix/bin, but PATH leads to another version first: put that directory at its start"
}

# Never replaces a command that this script has not installed.
link_commands() {
  local program link
  for program in "$@"; do
    link=$prefix/bin/${program##*/}
    [[ ! -e $link || $link -ef $program ]] || fail "$link is too old for Cairn: upgrade or remove it, and run this script again"
    as_owner ln -sf "$program" "$link"
  done
}

has_micromamba() { command -v micromamba >/dev/null; }

supply=install_tool
for tool in "$@"; do
  case $tool in
    --possible) supply=has_micromamba ;;
    gcc | cmake | node) is_recent "$tool" || "$supply" "$tool" ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
done
