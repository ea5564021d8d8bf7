#!/usr/bin/env bash
# Installs the distribution's packages that Cairn needs, and calls install-toolchain.sh for what is too old there. This is
# the only list of packages: CI and deploy/quickstart.sh use it, too. If everything is installed, the script ends in a
# fraction of a second without calling apt.
set -euo pipefail

usage() {
  cat <<'USAGE'
usage: deploy/install-deps.sh [--build] [--package] [--run] [--check] [--test] [--databases] [--csi] [--kubernetes]
                              [--quick] [--portable] [--long] [--bench] [--list] [PACKAGE|./FILE.deb]...
       deploy/install-deps.sh --sources SUITE

  --build   GCC 16, CMake 4.4, build tools and libraries with their headers, for the programs alone
  --run     what the finished programs need at run time
  --package what deploy/build-packages.sh needs beyond that
  --portable  what it needs further with --portable; --test has them too
  --quick   what `tests/run.sh` needs without options: GoogleTest, the fast linters, and a few tools
  --check   that, and clang-tidy, clang for the fuzzers, and Node.js 26 with ESLint and TypeScript (deploy/install-linters.sh)
  --test    tools that the system tests of `tests/run.sh --ci` use (fio, rsync, sqlite3, podman, ...)
  --databases  MariaDB and Redis without their services, for deploy/examples/databases.py; --test has them too
  --csi     gRPC and protobuf, to build cairn-csi; --test has them too
  --kubernetes  what `tests/run.sh --kubernetes` installs from Debian
  --long    what `tests/run.sh --long` needs beyond that: QEMU, Samba, Ansible, and what builds earlier releases
  --bench   Google Benchmark, and MooseFS for the comparison in bench/
  --list    print the chosen packages and stop
  --sources print lines for sources.list where a suite such as bookworm-backports may be found, the best first

Default: --build --run --check --test. Needs root or sudo. Debian 12 and 13 are tested; on other systems the script tries
Debian 13's package names. Packages that have left the mirror come from Debian's archive, with verified signatures.
If GCC, CMake or Node.js is missing or too old, micromamba gets it from conda-forge: see deploy/install-toolchain.sh.
USAGE
}

system=unknown codename=unknown
if [ -r /etc/os-release ]; then
  # shellcheck disable=SC1091
  system=$(. /etc/os-release && echo "${ID:-unknown}-${VERSION_ID:-}")
  # shellcheck disable=SC1091
  codename=$(. /etc/os-release && echo "${VERSION_CODENAME:-unknown}")
fi
# Packages whose names differ between systems.
case $system in
  debian-12)
    boost=libboost1.81-dev openssl=libssl3 postgresql=postgresql-15
    container_names=golang-github-containernetworking-plugin-dnsname
    ;;
  debian-13) boost=libboost-dev openssl=libssl3t64 postgresql=postgresql-17 container_names=aardvark-dns ;;
  *) boost=libboost-dev openssl=libssl3t64 postgresql=postgresql container_names=aardvark-dns ;;
esac

build_packages=(
  libc6-dev binutils lld-22 ccache ninja-build pkg-config
  ca-certificates  # for micromamba
  "$boost" libssl-dev
  capnproto libcapnp-dev
  libleveldb-dev libsnappy-dev
  libfuse3-dev
  libraft-dev
  libisal-dev libzstd-dev libjemalloc-dev
  libfmt-dev libtomlplusplus-dev libcli11-dev
  prometheus-cpp-dev
)
run_packages=(
  fuse3 "$openssl" libisal2 libzstd1 libjemalloc2 libprometheus-cpp-core1.0
)
# Keep this list short: with their dependencies, at most 50 packages beyond those above.
quick_packages=(
  libgtest-dev libgmock-dev python3
  git clang-format-22 flake8 mypy shellcheck  # tests/style/check.py
  acl iproute2 openssl rsync  # the system tests of the tier quick
)
check_packages=(
  "${quick_packages[@]}"
  clang-22 libclang-rt-22-dev llvm-22  # the preset fuzz
  clang-tidy-22  # tests/style/check.py
  fish zsh  # run the completion scripts
)
package_packages=(debhelper dpkg-dev git python3)
portable_packages=(nasm binutils-aarch64-linux-gnu make rpm libdeflate-tools clang-22 llvm-22 qemu-user)
# Only the programs: the packages mariadb-server and redis-server also install services and start them.
database_packages=(mariadb-server-core mariadb-client-core redis-tools python3 python3-pymysql python3-redis procps)
csi_packages=(libgrpc++-dev libprotobuf-dev protobuf-compiler protobuf-compiler-grpc)
csi_test_packages=("${csi_packages[@]}" python3-grpcio python3-protobuf)
kubernetes_packages=(
  "${csi_test_packages[@]}" runc containernetworking-plugins dnsmasq-base busybox-static iproute2 curl openssl strace
  "${package_packages[@]}" podman mmdebstrap acl inotify-tools "$postgresql" python3-yaml
)
test_packages=(
  "${database_packages[@]}" "${package_packages[@]}" "${portable_packages[@]}" "${csi_test_packages[@]}"
  python3 git make gcc g++ curl ca-certificates xz-utils
  fio rsync sqlite3 "$postgresql" attr acl borgbackup restic gocryptfs
  iproute2 iptables procps psmisc strace btrfs-progs
  podman podman-compose "$container_names" runc busybox-static
  lsyncd node-chokidar  # real watchers. Without /etc/lsyncd/lsyncd.conf.lua, lsyncd's package starts no service
  chromium chromium-driver python3-selenium fonts-dejavu-core openssl  # the dashboard
  mmdebstrap  # a fresh Debian 12, to install Cairn on
  gpg gpg-agent  # sign the repositories on which this script is tested
)
long_packages=(
  clang-19 lld-19 libspdlog-dev liburing-dev  # earlier releases
  qemu-system-x86 qemu-system-arm busybox-static cpio kmod samba samba-vfs-modules smbclient
  ansible-core openssh-client swtpm e2fsprogs
)
bench_packages=(libbenchmark-dev moosefs-master moosefs-chunkserver moosefs-client moosefs-cli)

# Debian 12's own libraft (0.15) loses acknowledged entries, so this library alone comes from bookworm-backports. Only
# building needs it.
raft_minimum=0.22.1
debian_archive=http://archive.debian.org
debian_keyring=/usr/share/keyrings/debian-archive-keyring.gpg
# These exist only while this script runs: a source that stays would break `apt-get update` when its suite moves.
added_sources=/etc/apt/sources.list.d/cairn-backports.list
added_preferences=/etc/apt/preferences.d/cairn-backports
sources_of_0_6=/etc/apt/sources.list.d/cairn-backports.sources  # 0.6.0 and earlier did not remove theirs
apt=(env DEBIAN_FRONTEND=noninteractive apt-get -q -o DPkg::Lock::Timeout=300)

say() { printf 'install-deps: %s\n' "$*"; }
fail() { printf 'install-deps: %s\n' "$*" >&2; exit 1; }

as_root() {
  local proxy=${http_proxy:-}${https_proxy:-}
  if [ "$(id -u)" = 0 ]; then
    "$@"
  elif command -v sudo >/dev/null; then
    sudo ${proxy:+"--preserve-env=http_proxy,https_proxy,no_proxy"} "$@"
  else
    fail "some packages are missing: run this script as root, or install sudo"
  fi
}

check_system() {
  command -v dpkg-query >/dev/null || fail "this script and tests/run.sh need Debian. On $system, deploy/quickstart.sh builds Cairn in a container"
  case $system in
    debian-12 | debian-13) ;;
    *) say "Cairn is not tested on $system: using Debian 13's package names. If apt does not find one, install its" \
         "counterpart ('deploy/install-deps.sh --list' prints all names)" ;;
  esac
}

# Prints the packages among "$@" that are not installed, or are too old.
missing_packages() {
  local package version
  declare -A installed=()
  while read -r package version; do
    installed[$package]=$version
  done < <(dpkg-query -W -f '${db:Status-Status} ${Package} ${Version}\n' "$@" 2>/dev/null |
    sed -n 's/^installed //p')
  for package in "$@"; do
    version=${installed[$package]:-}
    if [ -z "$version" ]; then
      echo "$package"
    elif [[ $package == libraft* ]] && dpkg --compare-versions "$version" lt "$raft_minimum"; then
      echo "$package"
    fi
  done
}

# Prints "URI|signed-by" for each of this machine's sources that has the component main of the suite "$1", in either format.
sources_of_suite() {
  local suite=$1 file
  for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.list; do
    [ -r "$file" ] && [ "$file" != "$added_sources" ] || continue
    # deb [signed-by=/path arch=amd64] URI suite component...
    awk -v suite="$suite" '
      $1 == "deb" {
        key = ""; line = $0; sub(/^[ \t]*deb[ \t]+/, "", line)
        if (match(line, /^\[[^]]*\]/)) {
          options = substr(line, 2, RLENGTH - 2); line = substr(line, RLENGTH + 1)
          if (match(options, /signed-by=[^ ]+/)) key = substr(options, RSTART + 10, RLENGTH - 10)
        }
        split(line, word, /[ \t]+/); first = word[1] == "" ? 2 : 1
        sub(/\/+$/, "", word[first])
        if (word[first + 1] == suite && line ~ /[ \t]main([ \t]|$)/) print word[first] "|" key
      }' "$file"
  done
  for file in /etc/apt/sources.list.d/*.sources; do
    [ -r "$file" ] && [ "$file" != "$sources_of_0_6" ] || continue
    awk -v suite="$suite" '
      function flush(  i, n, word) {
        if (types ~ /(^| )deb( |$)/ && components ~ /(^| )main( |$)/ && enabled !~ /^(no|false|0)$/) {
          n = split(suites, word, " "); split(uris, uri, " "); sub(/\/+$/, "", uri[1]); gsub(/[ ,]+/, ",", key)
          for (i = 1; i <= n; i++) if (word[i] == suite) print uri[1] "|" (key ~ /^\// ? key : "")
        }
        types = uris = suites = components = key = enabled = ""
      }
      /^#/ { next }
      /^[ \t]*$/ { flush(); next }
      {
        name = tolower($1); value = $0; sub(/^[^:]*:[ \t]*/, "", value); sub(/[ \t]+$/, "", value)
        if (name == "types:") types = value
        else if (name == "uris:") uris = value
        else if (name == "suites:") suites = value
        else if (name == "components:") components = value
        else if (name == "signed-by:") key = value
        else if (name == "enabled:") enabled = tolower(value)
      }
      END { flush() }' "$file"
  done
}

# Prints the lines for sources.list that may have the suite "$1", in the order in which to try them: this machine's mirror,
# and Debian's archive, to which a suite moves some time after its end. Prints no updates that this machine does not use.
# All lines need a valid signature. The Release file of an ended suite is not renewed, so it may have expired.
possible_sources() {
  local suite=$1 directory=debian related mirror
  case $suite in
    *-security) related=$(sources_of_suite "$codename-security") directory=debian-security ;;
    *-updates) related=$(sources_of_suite "$codename-updates") ;;
    # Other vendors also name their suites after the release, but have no -updates.
    *) related=$(sources_of_suite "$codename-updates"; sources_of_suite "$codename") ;;
  esac
  if [[ $suite == *-backports ]]; then related=$(sources_of_suite "$suite"; echo "$related"); fi
  [[ -n $related || ! $suite =~ -(security|updates)$ ]] || return 0
  mirror=${related%%$'\n'*}
  local uri=${mirror%%|*} key=${mirror#*|}
  [ -z "$uri" ] || echo "deb [signed-by=${key:-$debian_keyring}] $uri $suite main"
  echo "deb [signed-by=$debian_keyring check-valid-until=no] $debian_archive/$directory $suite main"
  # Between the end of the backports and their move.
  [[ -z $uri || $suite != *-backports ]] || echo "deb [signed-by=${key:-$debian_keyring} check-valid-until=no] $uri $suite main"
}

write_file() { as_root install -D -m 644 /dev/stdin "$1" <<<"$2" || fail "cannot write $1"; }
remove_added_files() { as_root rm -f "$added_sources" "$added_preferences" "$sources_of_0_6"; }

# Replaces the added sources by the lines in "$1". Leaves out those that this machine has, because apt refuses the same
# source with different options.
add_sources() {
  local line uri suite lines=
  while read -r line; do
    read -r uri suite _ <<<"${line#*] }"
    [[ -z $line || $'\n'$(sources_of_suite "$suite") == *$'\n'"$uri|"* ]] || lines+=$line$'\n'
  done <<<"$1"
  [ -z "$lines" ] || say "for this run, adding to apt's sources:"$'\n'"${lines%$'\n'}"
  write_file "$added_sources" "$lines"
}

# Lets apt take libraft from bookworm-backports. If this machine uses that suite, its other packages keep their priority.
prefer_backported_raft() {
  local others=
  [ -n "$(sources_of_suite bookworm-backports)" ] || others=$'Package: *\nPin: release n=bookworm-backports\nPin-Priority: -10\n\n'
  write_file "$added_preferences" "$others"$'Package: libraft-dev libraft0 libraft-tools\nPin: release n=bookworm-backports\nPin-Priority: 700'
}

needs_raft() { [[ " $* " == *" libraft"* ]]; }

offers_raft() {
  local candidate
  candidate=$(LC_ALL=C apt-cache policy libraft-dev | sed -n 's/^ *Candidate: //p')
  [[ $candidate == [0-9]* ]] && dpkg --compare-versions "$candidate" ge "$raft_minimum" && return
  say "Cairn needs libraft $raft_minimum or later (docs/decisions/015-libraft.md), and apt offers ${candidate:-none}"
  return 1
}

# download_with SOURCES CHECK_EXPIRY PACKAGE...: only a download shows that a source works, because apt keeps the lists of
# a suite that has moved, and a mirror may delete the packages before their list.
download_with() {
  local options=()
  add_sources "$1"
  $2 || options=(-o Acquire::Check-Valid-Until=false)
  shift 2
  say "updating the package lists"
  as_root "${apt[@]}" "${options[@]}" update || say "apt-get update failed; using the package lists that exist"
  if needs_raft "$@"; then offers_raft || return; fi
  as_root "${apt[@]}" install -y --no-install-recommends --download-only "$@"
}

# Tries this machine's sources with each possible source of the backports, and then also the whole release in the archive.
download_packages() {
  local attempts=("") suites=("$codename" "$codename-updates" "$codename-security") sources suite
  if [ "$system" = debian-12 ] && needs_raft "$@"; then
    prefer_backported_raft
    mapfile -t attempts < <(possible_sources bookworm-backports)
    suites+=(bookworm-backports)
  fi
  for sources in "${attempts[@]}"; do
    download_with "$sources" true "$@" && return
  done
  [[ $system == debian-1[23] ]] ||
    fail "apt cannot get the packages. Build Cairn's packages on Debian 12 or 13 (deploy/build-packages.sh), and install them here"
  sources=$(for suite in "${suites[@]}"; do possible_sources "$suite"; done | grep -F " $debian_archive/" | sort -u)
  download_with "$sources" false "$@" ||
    fail "apt cannot get the packages from this machine's mirror or from $debian_archive; its first errors above give the reason.
  Check the network and the proxy (http_proxy), and correct the sources that 'apt-get update' rejects. If the archive is
  out of reach, add a mirror of ${suites[*]} to /etc/apt/sources.list. Then run this script again."
}

install_packages() {
  say "missing: $*"
  remove_added_files
  trap remove_added_files EXIT
  download_packages "$@"
  say "installing $# packages and what they depend on"
  # The tests need only PostgreSQL's programs. Without this setting, its package would also start a server.
  local no_server=/etc/postgresql-common/createcluster.d/cairn.conf status=0
  if [[ " $* " == *" $postgresql "* ]]; then
    write_file "$no_server" 'create_main_cluster = false'
  fi
  as_root "${apt[@]}" install -y --no-install-recommends "$@" || status=$?
  as_root rm -f "$no_server"
  # Samba has no such setting.
  if [[ " $* " == *" samba "* && -d /run/systemd/system ]]; then
    as_root systemctl disable --now smbd nmbd || status=$?
  fi
  return "$status"
}

main() {
  local packages=() files=() tools=() linters=false list_only=false option
  if [[ $# == 2 && $1 == --sources ]]; then
    possible_sources "$2"
    exit 0
  fi
  for option in "$@"; do
    case $option in
      --build) packages+=("${build_packages[@]}") tools+=(gcc cmake) ;;
      --package) packages+=("${package_packages[@]}") tools+=(cmake) ;;
      --portable) packages+=("${portable_packages[@]}") ;;
      --run) packages+=("${run_packages[@]}") ;;
      --quick) packages+=("${quick_packages[@]}") ;;
      --check) packages+=("${check_packages[@]}") tools+=(node) linters=true ;;
      --test) packages+=("${test_packages[@]}") tools+=(cmake node) ;;
      --databases) packages+=("${database_packages[@]}") ;;
      --csi) packages+=("${csi_packages[@]}") ;;
      --kubernetes) packages+=("${kubernetes_packages[@]}") ;;
      --long) packages+=("${long_packages[@]}") ;;
      --bench) packages+=("${bench_packages[@]}") ;;
      --list) list_only=true ;;
      -h | --help) usage; exit 0 ;;
      -*) usage >&2; exit 2 ;;
      *.deb) files+=("$option") ;;
      *) packages+=("$option") ;;
    esac
  done
  if [[ ${#packages[@]} == 0 && ${#files[@]} == 0 ]]; then
    packages=("${build_packages[@]}" "${run_packages[@]}" "${check_packages[@]}" "${test_packages[@]}")
    tools=(gcc cmake node) linters=true
  fi
  mapfile -t packages < <(printf '%s\n' "${packages[@]}" | sed '/^$/d' | sort -u)
  if $list_only; then
    printf '%s\n' "${packages[@]}"
    exit 0
  fi

  check_system
  local missing=()
  mapfile -t missing < <(missing_packages "${packages[@]}")
  missing+=("${files[@]}")
  if [ ${#missing[@]} = 0 ]; then
    say "all ${#packages[@]} packages are installed"
  else
    install_packages "${missing[@]}"
    mapfile -t missing < <(missing_packages "${packages[@]}")
    [ ${#missing[@]} = 0 ] || fail "still missing after the installation: ${missing[*]}"
    say "done"
  fi
  [ ${#tools[@]} = 0 ] || "$(dirname "${BASH_SOURCE[0]}")/install-toolchain.sh" "${tools[@]}"
  ! $linters || "$(dirname "${BASH_SOURCE[0]}")/install-linters.sh"
}

main "$@"
