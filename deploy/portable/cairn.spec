# Packs a finished tree of release.py. The scripts are those of the Debian packages, with dpkg's arguments.
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w6.gzdio
%global _buildhost localhost

Name: cairn
Version: %{cairn_version}
Release: 1.%{cairn_revision}
Summary: Distributed filesystem: mounts and commands
License: Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND BSL-1.0 AND MIT AND LGPL-2.1-only AND LGPL-3.0-only WITH LGPL-3.0-linking-exception AND GPL-3.0-or-later WITH GCC-exception-3.1
# `cairn doctor --bundle` runs tar.
Requires: fuse3, tar, gzip
Requires(post): systemd, coreutils, grep

%description
Cairn keeps files in replicated chunks on several machines, and mounts all of
them as one POSIX directory. This package has the command cairn, and the helper
of mount(8).

%package master
Summary: Distributed filesystem: server for metadata
Requires: cairn = %{version}-%{release}

%description master
A Cairn cluster has one, three or five masters. They keep the names of files,
and know which chunks a file has and where their copies are.

%package chunkserver
Summary: Distributed filesystem: server for data
Requires: cairn = %{version}-%{release}
Recommends: smartmontools

%description chunkserver
A Cairn cluster has a chunkserver on each machine whose disks it uses. They keep
the chunks of files, copy them among themselves and check them.

%install
mkdir -p %{buildroot}
cp -a %{cairn_tree} %{buildroot}/usr

%post
systemd-sysusers /usr/lib/sysusers.d/cairn.conf
systemd-tmpfiles --create /usr/lib/tmpfiles.d/cairn.conf
set -- configure
%include %{cairn_scripts}/cairn.postinst

%post master
set -- configure
%include %{cairn_scripts}/cairn-master.postinst

%post chunkserver
set -- configure
%include %{cairn_scripts}/cairn-chunkserver.postinst

%preun
[ "$1" != 0 ] || set -- remove
%include %{cairn_scripts}/cairn.prerm

%preun master
[ "$1" != 0 ] || set -- remove
%include %{cairn_scripts}/cairn-master.prerm

%preun chunkserver
[ "$1" != 0 ] || set -- remove
%include %{cairn_scripts}/cairn-chunkserver.prerm

%files
/usr/bin/cairn
/usr/sbin/mount.cairn
/usr/lib/systemd/system/cairn-dashboard.service
/usr/lib/systemd/system/cairn-mirror@.service
/usr/lib/systemd/system/cairn-mount@.service
/usr/lib/systemd/system/cairn-servers.target
/usr/lib/systemd/system/cairn-sync.service
/usr/lib/systemd/system/remote-fs.target.wants/cairn-sync.service
/usr/lib/sysusers.d/cairn.conf
/usr/lib/tmpfiles.d/cairn.conf
/usr/share/bash-completion/completions/cairn
/usr/share/doc/cairn
/usr/share/fish/vendor_completions.d/cairn.fish
/usr/share/man/man1/cairn*.1
/usr/share/man/man8/mount.cairn.8
/usr/share/zsh/site-functions/_cairn

%files master
/usr/bin/cairn-master
/usr/lib/systemd/system/cairn-master.service
/usr/share/man/man8/cairn-master.8

%files chunkserver
/usr/bin/cairn-chunkserver
/usr/sbin/cairn-disk-health
/usr/lib/systemd/system/cairn-chunkserver*.service
/usr/lib/systemd/system/cairn-disk-health.*
/usr/share/man/man8/cairn-chunkserver.8
