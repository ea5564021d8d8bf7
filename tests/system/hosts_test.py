"""The test hosts of support/hosts.py cannot change the settings of this machine's kernel. The test only asks which
files are writable, and writes none."""

import sys
import tempfile

from support.hosts import BUILD, Host, Layer, Network, NotHere, fresh_system
from support.manual_cluster import skip

# For root, `test -w` fails on a read-only mount. A host's cgroups are its own, and Cairn's mounts need their FUSE connections.
WRITABLE = """
  test -d /proc/sys/kernel
  for path in /proc/sys/kernel/core_pattern /proc/sys/vm/swappiness /proc/sys/fs/file-max /proc/sysrq-trigger /proc/irq /sys/kernel; do
    if [ -w $path ]; then echo $path; fi
  done
  while read -r _ path kind options _; do
    case $path,$options in
      /sys/fs/cgroup* | /sys/fs/fuse/connections,*) ;;
      /proc/*,rw* | /sys*,rw*) echo $path $kind ;;
    esac
  done </proc/mounts"""


def a_layer_has_read_only_settings(folder):
    writable = Layer([fresh_system()], folder).run("sh", "-ec", WRITABLE)
    assert not writable, writable


def a_host_has_read_only_settings(folder):
    network = Network()
    host = Host("one", "10.0.0.1", [fresh_system()], network, folder, own_boot_id=True)
    try:
        host.start()
        host.wait_booted()
        writable = host.run(WRITABLE)
        assert not writable, writable
        assert host.run("cat /proc/sys/kernel/random/boot_id") == host.run("cat /run/boot_id")
    finally:
        host.stop(power_lost=True)
        network.end()


def main():
    try:
        for test in (a_layer_has_read_only_settings, a_host_has_read_only_settings):
            with tempfile.TemporaryDirectory(prefix="hosts-test-", dir=BUILD) as folder:
                test(folder)
            print(f"ok      {test.__name__}", flush=True)
    except NotHere as missing:
        sys.exit(skip(missing))


if __name__ == "__main__":
    main()
