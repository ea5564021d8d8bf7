"""`cmake --install` installs programs that run, units that systemd accepts, and a helper that mount(8) finds."""

import os
import re
import shutil
import stat
import subprocess

from local_cluster import PATIENCE, main, run
from support.hosts import SOURCE, Manual, hide_other_mounts

BUILD = os.environ["CAIRN_BUILD_DIR"]
FSTAB_GENERATOR = "/lib/systemd/system-generators/systemd-fstab-generator"


def installed(cluster):
    prefix = os.path.join(cluster.folder, "prefix")
    run(["cmake", "--install", BUILD, "--prefix", prefix])
    return prefix


def everything_is_installed(cluster):
    prefix = installed(cluster)
    for program in ("cairn", "cairn-master", "cairn-chunkserver"):
        assert "." in run([f"{prefix}/bin/{program}", "--version"]).stdout
    for path in ("share/doc/cairn/administration.md", "share/doc/cairn/decisions/004-capabilities.md", "share/doc/cairn/README.md",
                 "lib/sysusers.d/cairn.conf"):
        assert stat.S_ISREG(os.stat(f"{prefix}/{path}").st_mode), path
    for program in ("master", "chunkserver"):
        example = run([f"{prefix}/bin/cairn-{program}", "--example-config"]).stdout
        assert open(f"{prefix}/share/doc/cairn/config/{program}.toml").read() == example


def each_commit_is_a_version_of_its_own(cluster):
    """Later commits have higher versions, and the source file with the version changes only if the version does."""
    source = os.path.join(cluster.folder, "source")
    written = os.path.join(cluster.folder, "version.cc")
    git = ["git", "-C", source, "-c", "user.name=a", "-c", "user.email=a@b"]

    def version(*settings):
        run(["cmake", f"-DSOURCE={source}", "-DRELEASE=1.2.3", f"-DOUTPUT={written}", *settings, "-P",
             os.path.join(os.environ["CAIRN_SOURCE_DIR"], "cmake", "WriteVersion.cmake")])
        with open(written) as f:
            return f.read().split('"')[3]

    os.makedirs(source)
    assert version() == "1.2.3"  # from an archive
    run([*git, "init", "-q"])
    built = []
    for day in (1, 2):
        date = f"2024-05-0{day}T12:00:00+0000"
        run([*git, "commit", "-q", "--allow-empty", "-m", "a"], env={**os.environ, "GIT_COMMITTER_DATE": date})
        built.append(version())
        before = os.stat(written).st_mtime_ns
        assert version() == built[-1] and os.stat(written).st_mtime_ns == before, "the programs would be linked again"
    assert built[0].startswith("1.2.3+git20240501.120000."), built
    run(["dpkg", "--compare-versions", built[0], "lt", built[1]])
    assert version("-DVERSION=1.2.3-4") == "1.2.3-4"  # set by a distribution


def systemd_takes_the_units(cluster):
    if not shutil.which("systemd-analyze"):
        print("systemd-analyze is not here", flush=True)
        return
    prefix = installed(cluster)
    units = os.path.join(prefix, "lib/systemd/system")
    names = sorted(set(os.listdir(units)) - {"remote-fs.target.wants"})
    assert names == ["cairn-chunkserver.service", "cairn-chunkserver@.service", "cairn-dashboard.service", "cairn-disk-health.service",
                     "cairn-disk-health.timer", "cairn-master.service", "cairn-mirror@.service", "cairn-mount@.service", "cairn-servers.target",
                     "cairn-sync.service"], names
    assert os.path.exists(f"{units}/remote-fs.target.wants/cairn-sync.service")
    for name in names:
        # The programs are not in the system's directories here, but systemd-analyze checks that they exist.
        path = os.path.join(units, name)
        text = open(path).read().replace("=cairn", f"={prefix}/bin/cairn").replace(f"Directory={prefix}/bin/", "Directory=")
        text = text.replace(f"User={prefix}/bin/cairn", "User=root").replace("/bin/cairn-disk-health", "/sbin/cairn-disk-health")
        text = text.replace(f"{prefix}/bin/cairn-servers.target", "cairn-servers.target")
        with open(path, "w") as f:
            f.write(text)
    for name in names:
        verified = run(["systemd-analyze", "verify", "--man=no", os.path.join(units, name.replace("@.", "@mnt-cairn."))], check=False)
        own = [line for line in verified.stdout.splitlines() if "cairn" in line]
        assert verified.returncode == 0 and not own, verified.stdout


def services_wait_for_the_manuals_line_in_fstab(cluster):
    """Checks the unit that systemd creates from the line at boot. If remote-fs.target were reached before the masters
    answer, services would write to the local disk below the mountpoint."""
    if not os.path.exists(FSTAB_GENERATOR):
        return print("        skipped: systemd is not installed", flush=True)
    fstab, units = f"{cluster.folder}/fstab", f"{cluster.folder}/units"
    os.mkdir(units)
    with open(fstab, "w") as f:
        f.write(Manual().block("cairn#10.0.0.1:9400"))
    run([FSTAB_GENERATOR, units, units, units], env={"SYSTEMD_FSTAB": fstab, "SYSTEMD_PROC_CMDLINE": "", "SYSTEMD_LOG_TARGET": "console"})
    with open(f"{units}/remote-fs.target.wants/mnt-cairn.mount") as f:
        unit = f.read()
    assert "remote-fs.target" in " ".join(re.findall(r"(?m)^Before=(.*)", unit)).split(), f"services do not wait:\n{unit}"

    mount_timeout, unit_timeout = re.search(r"\bmount_timeout=(\d+)", unit), re.search(r"(?m)^TimeoutSec=(.*)", unit)
    assert mount_timeout and unit_timeout, f"the default timeouts are too short for a boot of the masters:\n{unit}"
    unit_timeout_us = int(re.search(r"s: (\d+)", run(["systemd-analyze", "timespan", unit_timeout[1]]).stdout)[1])
    assert 120 == int(mount_timeout[1]) < unit_timeout_us / 1e6, f"the mount must wait for two minutes, and systemd for longer:\n{unit}"
    assert "mount_anyway" in unit and re.search(r"(?m)^After=.*cairn-servers.target", unit), unit


def the_mount_unit_lets_the_boot_continue_and_stops_before_all_servers(cluster):
    def values(unit, key):
        with open(f"{os.environ['CAIRN_SOURCE_DIR']}/deploy/systemd/cairn-{unit}.service") as f:
            return re.split("[ ,]", " ".join(re.findall(f"(?m)^{key}=(.*)", f.read())))

    assert {"mount_timeout=120", "mount_anyway"} <= set(values("mount@", "ExecStart"))
    assert "cairn-servers.target" in values("mount@", "After")
    for server in ("master", "chunkserver", "chunkserver@"):
        assert "cairn-servers.target" in values(server, "Wants") and "cairn-servers.target" in values(server, "Before"), server
        assert "cairn-sync.service" in values(server, "Before"), server
        assert values(server, "JobRunningTimeoutSec") != [""], "a hanging disk would block mounts and logins"
        assert values(server, "StateDirectory") == [""], "a late disk would keep the server from ever starting"


def disks_are_asked_about_their_health(cluster):
    """The smartctl used here behaves like the real one for a failing disk, so its exit status is not 0."""
    prefix = installed(cluster)
    tools, reports = os.path.join(cluster.folder, "tools"), os.path.join(cluster.folder, "reports")
    os.makedirs(tools)
    os.makedirs(reports)
    with open(f"{tools}/smartctl", "w") as f:
        f.write("#!/bin/sh\necho \"asked: $*\"\necho 'SMART overall-health self-assessment test result: FAILED!'\nexit 8\n")
    os.chmod(f"{tools}/smartctl", 0o755)
    run([f"{prefix}/sbin/cairn-disk-health"], env={"PATH": f"{tools}:{os.environ['PATH']}", "RUNTIME_DIRECTORY": reports})
    disks = [disk for disk in os.listdir("/sys/block") if os.path.exists(f"/sys/block/{disk}/device")]
    assert sorted(os.listdir(reports)) == sorted(disks)
    for disk in disks:
        with open(f"{reports}/{disk}") as f:
            text = f.read()
        assert f"/dev/{disk}" in text and "FAILED!" in text, text


def a_report_without_a_verdict_keeps_a_bad_one(cluster):
    """The script sees one disk, in a mount namespace with its own /sys/block."""
    top = os.path.join(cluster.folder, "health")
    for directory in ("block/sdx/device", "reports"):
        os.makedirs(f"{top}/{directory}")
    with open(f"{top}/smartctl", "w") as f:
        f.write('#!/bin/sh\necho "$ANSWER"\nexit 2\n')
    os.chmod(f"{top}/smartctl", 0o755)
    script = os.path.join(SOURCE, "deploy/systemd/cairn-disk-health")

    def stored(answer, model="old"):
        with open(f"{top}/block/sdx/device/model", "w") as f:
            print(model, file=f)
        run(["unshare", "--mount", "sh", "-ec", 'mount --bind "$0/block" /sys/block; sh "$1"', top, script],
            env={"PATH": f"{top}:{os.environ['PATH']}", "RUNTIME_DIRECTORY": f"{top}/reports", "ANSWER": answer})
        assert os.listdir(f"{top}/reports") == ["sdx"]
        with open(f"{top}/reports/sdx") as f:
            return f.read()

    ata, scsi, asleep = "SMART overall-health self-assessment test result: ", "SMART Health Status: ", "Device is in STANDBY mode"
    for bad, good in ((ata + "FAILED!", ata + "PASSED"), (scsi + "HARDWARE IMPENDING FAILURE", scsi + "OK")):
        for answer in (bad, asleep, ata + "UNKNOWN!"):
            assert bad in stored(answer), answer
        assert good in stored(good)
        assert good not in stored(asleep)
        assert bad in stored(bad)
        assert bad not in stored(asleep, model="new")


def mount_finds_its_helper(cluster):
    """In a mount namespace with its own /sbin, because mount(8) searches for helpers only there."""
    prefix = installed(cluster)
    assert os.path.realpath(f"{prefix}/sbin/mount.cairn") == os.path.realpath(f"{prefix}/bin/cairn")
    sbin = os.path.join(cluster.folder, "sbin")
    os.makedirs(sbin)
    os.symlink(f"{prefix}/bin/cairn", f"{sbin}/mount.cairn")
    cluster.up()
    mnt = os.path.join(cluster.folder, "mnt")
    os.makedirs(mnt)
    script = f"""set -e
      mount --bind {sbin} "$(readlink -f /sbin)"
      mount -t cairn -o rw,_netdev,noexec 'cairn#{cluster.masters()}' {mnt}
      trap '{prefix}/bin/cairn umount {mnt}' EXIT
      grep -q ' {mnt} .*noexec' /proc/self/mountinfo
      echo hello > {mnt}/f
      test "$(cat {mnt}/f)" = hello
      unshare --mount --propagation private sleep {PATIENCE} >/dev/null 2>&1 & other=$!
      until [ "$(readlink /proc/$other/ns/mnt)" != "$(readlink /proc/self/ns/mnt)" ]; do sleep 0.05; done
      mkdir {mnt}-other
      mount -N $other -t cairn 'cairn#{cluster.masters()}' {mnt}-other
      test "$(nsenter --target $other --mount cat {mnt}-other/f)" = hello
      test ! -e {mnt}-other/f
      umount -N $other {mnt}-other
      kill $other
      echo mounted"""
    done = subprocess.run(["unshare", "--mount", "--propagation", "private", "bash", "-c", script], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0 and "mounted" in done.stdout, done.stdout


hide_other_mounts()
main([everything_is_installed, each_commit_is_a_version_of_its_own, systemd_takes_the_units, disks_are_asked_about_their_health,
      a_report_without_a_verdict_keeps_a_bad_one, mount_finds_its_helper, services_wait_for_the_manuals_line_in_fstab,
      the_mount_unit_lets_the_boot_continue_and_stops_before_all_servers])
