#!/bin/sh
# Usage: ./install.sh [--remove]
#
# Installs this archive's programs, systemd units and manual in /usr/local, or replaces an earlier archive there. Starts
# and restarts no service.
#
#   --remove   stop Cairn's services, and remove the installed files. Configuration and data stay
set -eu
here=$(cd "$(dirname "$0")" && pwd)
prefix=/usr/local
list=$prefix/lib/cairn/installed-files
helper=/sbin/mount.cairn  # mount(8) does not look in /usr/local
umask 022

usage() { sed -n '2,/^set /s/^# \{0,1\}//p' "$0"; }
fail() { echo "install.sh: $*" >&2 && exit 1; }

install_files() {
  new=$(cd "$here" && find bin sbin lib share ! -type d)
  mkdir -p "$(dirname "$list")"
  touch "$list"
  old=$(cat "$list")
  printf '%s\n' "$new" >>"$list"  # first, so that --remove also works after an interruption
  printf '%s\n' "$new" | while read -r file; do
    mkdir -p "$prefix/${file%/*}"
    # A running program keeps its file, and a full disk leaves no half of one.
    cp -P "$here/$file" "$prefix/$file.new" || { rm -f "$prefix/$file.new" && exit 1; }
    if [ -x "$here/$file" ]; then mode=755; else mode=644; fi
    [ -L "$here/$file" ] || chmod $mode "$prefix/$file.new"
    mv -f "$prefix/$file.new" "$prefix/$file"
  done
  printf '%s\n' "$new" >"$list"
  printf '%s\n' "$old" | grep -vxF -f "$list" | remove_files
}

remove_files() {
  while read -r file; do
    [ -z "$file" ] || rm -f "$prefix/$file"
  done
}

install_all() {
  [ ! -e /usr/bin/cairn ] || fail "/usr/bin/cairn exists, and this installation would hide it: upgrade or remove its package"
  command -v systemd-sysusers >/dev/null || fail "the units need systemd. The programs also run without them, from $here/bin"
  "$here/bin/cairn" --version >/dev/null || fail "the programs do not run on this machine ($(uname -m))"
  install_files
  ln -sf $prefix/bin/cairn $helper
  if [ -d /etc/needrestart/conf.d ]; then cp -n $prefix/share/doc/cairn/config/cairn-needrestart.conf /etc/needrestart/conf.d || true; fi
  systemd-sysusers $prefix/lib/sysusers.d/cairn.conf
  systemd-tmpfiles --create $prefix/lib/tmpfiles.d/cairn.conf
  PATH=$prefix/bin:$PATH sh $prefix/lib/cairn/cairn.postinst configure
  echo "$($prefix/bin/cairn --version) is installed in $prefix. $prefix/share/doc/cairn/production.md explains how to start a cluster."
}

remove_all() {
  [ -e "$list" ] || fail "no archive is installed in $prefix"
  if [ -e /usr/bin/cairn ]; then
    # The packages take the services over, so these keep running.
    for server in cairn-master cairn-chunkserver; do
      if [ ! -e /usr/bin/$server ] && [ -n "$(systemctl list-units --no-legend --state=active "$server*.service")" ]; then
        fail "$server runs, and would lose its program: install its package first"
      fi
    done
  else
    for script in cairn.prerm cairn-master.prerm cairn-chunkserver.prerm; do sh "$here/lib/cairn/$script" remove; done
  fi
  remove_files <"$list"
  rm "$list"
  [ "$(readlink $helper)" != $prefix/bin/cairn ] || rm $helper
  find $prefix/lib/cairn $prefix/share/doc/cairn -type d -empty -delete
  [ -d /run/systemd/system ] || return 0
  # The links of enabled units would point to the removed files.
  for link in /etc/systemd/system/*.wants/cairn-*; do
    unit=$(readlink "$link") || continue
    case $unit in "$prefix"/*) [ ! -e "${unit#"$prefix"}" ] || ln -sf "${unit#"$prefix"}" "$link" ;; esac
  done
  systemctl daemon-reload
}

case "$*" in
  '') action=install_all ;;
  --remove) action=remove_all ;;
  -h | --help) usage && exit 0 ;;
  *) usage >&2 && exit 2 ;;
esac
[ "$(id -u)" = 0 ] || fail "run this script as root. The programs also run without it, from $here/bin"
$action
