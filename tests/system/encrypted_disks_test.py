"""The commands of docs/encrypted-disks.md in a virtual machine, which has a master, three chunkservers and a mount. Then it
boots with disks that are unlocked late. CAIRN_KVM=1 uses hardware virtualization.

    encrypted_disks_test.py [SEED]      the seed determines the order of the disks
"""

import json
import random
import re
import shutil
import sys
import tempfile
import time
import traceback

from local_cluster import wait_for
from support.hosts import SOURCE, Manual, NotHere
from support.manual_cluster import skip
from support.virtual_machine import ADDRESS, SLOW_PATIENCE, VirtualMachine

MANUAL = Manual()
SEED = int(sys.argv[1]) if sys.argv[1:] else random.randrange(1000)
KEY_FILE, TPM, TANG = "luksAddKey", "systemd-cryptenroll", "clevis luks bind"  # words in the manual's commands
DISKS = {"master": ("/var/lib/cairn", TANG), "disk1": ("/disk1", KEY_FILE), "disk2": ("/disk2", TPM), "disk3": ("/disk3", KEY_FILE),
         "ssd": ("/ssd", KEY_FILE)}
INSTALL = re.compile(r"^apt-get [^#\n]*\w", re.M)
CONFIG = "/etc/cairn/chunkserver.toml"
LATE_SECONDS = 60
BETWEEN_DISKS_SECONDS = 8  # so the last one comes after systemd's timeout for devices, which is 90 s


def encrypt(vm, name):
    directory, key = DISKS[name]
    script = "".join(MANUAL.block(words) for words in ("luksFormat", key, "mkfs.ext4 -q /dev/mapper"))
    script = script.replace("/dev/sdb name=disk1 dir=/disk1", f"/dev/disk/by-id/virtio-{name} name={name} dir={directory}")
    if key == TANG:
        script = script.replace("10.0.0.9", ADDRESS).replace("THUMBPRINT", vm.run("tang-show-keys").strip())
    vm.run(INSTALL.sub("", script))
    vm.run(MANUAL.block("disk1.pass").replace("disk1", name))


def join(vm, role, options=""):
    vm.run(f"cairn cluster token ~/cairn-authority --role {role} --name node1 | cairn join {options}")


def wait_until(vm, condition):
    vm.run(f"until {condition}; do sleep 3; done")


def wait_healthy(vm, disks):
    wait_until(vm, f"cairn status && test $(cairn server disks | grep -cw ok) = {disks}")


def doctor(vm):
    """Its verdict, and the text about unencrypted directories."""
    def ask():
        report = json.loads(vm.attempt("cairn doctor --json 2>/dev/null").stdout)
        return report["encrypted"] != "unknown" and report  # an emulated server may answer too late

    report = wait_for("a verdict", ask, SLOW_PATIENCE)
    return report["encrypted"], "".join(one["text"] for one in report["findings"] if one["check"] == "partly_encrypted")


def a_master_moves_to_an_encrypted_disk(vm):
    vm.run(f"""cairn cluster init ~/cairn-authority --master {ADDRESS}:9400
      cairn cluster issue ~/cairn-authority --role admin --name me --out ~/.config/cairn/tls""")
    join(vm, "master")
    assert doctor(vm) == ("no", "")
    # With this setting, a master creates a cluster in an empty directory.
    vm.run(f"""sed -i '/^.master.$/a group = ["{ADDRESS}:9400"]' /etc/cairn/master.toml; grep ^group /etc/cairn/master.toml""")
    vm.run(MANUAL.block("mv /var/lib/cairn"))
    encrypt(vm, "master")
    vm.run(MANUAL.block("cp -a /var/lib/cairn.old"))
    assert doctor(vm) == ("yes", "")


def the_doctor_names_a_plain_disk_and_a_plain_index(vm):
    for name in ("disk2", "disk3"):
        encrypt(vm, name)
    vm.run(MANUAL.block("/dev/mapper/swap").replace("PARTITION", "virtio-swap"))
    vm.run("mkfs.ext4 -q /dev/disk/by-id/virtio-old; mount --mkdir /dev/disk/by-id/virtio-old /old; mkdir /plain")
    join(vm, "chunkserver", "--disk /old --index /plain --domain rack1")
    for n in (2, 3):
        vm.run(f"""install -d -o cairn -g cairn /disk{n}/cairn
          sed 's/:941/:94{n}/; s/rack1/rack{n}/; /^index/d; s|^directories.*|directories = ["/disk{n}/cairn"]|' {CONFIG} >/etc/cairn/chunkserver-{n}.toml
          systemctl enable --no-reload --now cairn-chunkserver@{n}""")
    vm.run(f"""sed -i '/^.store.$/a kinds = ["/old/cairn=hdd"]' {CONFIG}; systemctl restart cairn-chunkserver""")
    join(vm, "client", "--mount /mnt/cairn")
    vm.run("echo CAIRN_MOUNT_OPTIONS=cache_dir=/ssd/cache,cache_size=100MiB >>/etc/cairn/mount.conf")
    wait_healthy(vm, disks=3)
    vm.run("cp -r /usr/share/doc/cairn /mnt/cairn/docs; seq 500000 >/mnt/cairn/large; cairn sync")
    verdict, text = doctor(vm)
    assert verdict == "partly" and text.count("is not encrypted") == 2, (verdict, text)
    assert "/old/cairn of" in text and "the index /plain/cairn-index/" in text, text


def the_disk_and_the_index_are_converted(vm):
    for name in ("disk1", "ssd"):
        encrypt(vm, name)
    vm.run(f"""install -d -o cairn -g cairn /disk1/cairn /ssd/cairn-index
      sed -i 's|/plain|/ssd|; s|/old/cairn=|/disk1/cairn=|; s|"/old/cairn"|&, "/disk1/cairn"|' {CONFIG}; systemctl restart cairn-chunkserver""")
    wait_healthy(vm, disks=4)
    vm.run(f"cairn server drain {ADDRESS}:9410 --disk /old/cairn")
    wait_until(vm, "cairn server disks | grep -w empty")
    vm.run(f"""sed -i 's|"/old/cairn", ||' {CONFIG}; systemctl restart cairn-chunkserver; umount /old""")
    wait_healthy(vm, disks=3)
    assert doctor(vm) == ("yes", "")


def boot_late(vm, order):
    vm.reboot()
    wait_until(vm, "systemctl show -P NRestarts cairn-master | grep -vx 0")
    assert "/dev/mapper" not in vm.run(f"sleep {LATE_SECONDS}; findmnt")
    vm.run(f"tpm2_pcrextend 7:sha256={'1' * 64}")  # as after an update of Secure Boot
    for name in order:
        directory, key = DISKS[name]
        unlock = "systemctl start tangd.socket" if key == TANG else f"touch /run/unlock-{name}"
        vm.run(f"{unlock}; until mountpoint {directory}; do sleep 2; done; sleep {BETWEEN_DISKS_SECONDS}")
    wait_healthy(vm, disks=3)
    wait_until(vm, "mountpoint /mnt/cairn && cairn warm /mnt/cairn/large")
    vm.run("diff -r /usr/share/doc/cairn /mnt/cairn/docs; seq 500000 | cmp - /mnt/cairn/large; grep ^/dev/dm- /proc/swaps")
    below = " ".join(f"/run/system{directory}" for directory, _ in DISKS.values())
    written = vm.run(f"mount --mkdir --bind --make-private / /run/system; find {below} -mindepth 1")
    assert not written, f"written below the mountpoints: {written}"
    assert doctor(vm) == ("yes", "")


def disks_are_unlocked_late_in_any_order(vm):
    vm.run("systemctl disable tangd.socket")
    for name in (name for name, (_, key) in DISKS.items() if key != TANG):
        vm.run(f"""cd /etc/systemd/system; mkdir systemd-cryptsetup@{name}.service.d
          printf '[Service]\\nExecStartPre=sh -c "until test -e /run/unlock-{name}; do sleep 3; done"' >systemd-cryptsetup@{name}.service.d/late.conf""")
    order = random.Random(SEED).sample(list(DISKS), len(DISKS))
    print(f"        seed {SEED}: {' '.join(order)}", flush=True)
    boot_late(vm, order)
    boot_late(vm, order[::-1])


def the_recovery_passphrase_replaces_tang(vm):
    vm.run("rm -r /etc/systemd/system/systemd-cryptsetup@*.d")
    vm.reboot()
    command = MANUAL.block("cryptsetup open").replace("/dev/sdb", "/dev/disk/by-id/virtio-master").replace("disk1", "master")
    wait_until(vm, "systemctl show -P NRestarts cairn-master | grep -vx 0")
    vm.run(f"<~/cairn-authority/node1-master.pass {command}")
    wait_healthy(vm, disks=3)


def main():
    for program in ("qemu-system-x86_64", "swtpm", "ssh", "mke2fs"):
        assert shutil.which(program), f"{program} is missing: deploy/install-deps.sh --long installs it"
    with open(f"{SOURCE}/docs/encrypted-disks.md") as page:
        installs = "\n".join([*INSTALL.findall(page.read()), "apt-get install -y tang"])
    with tempfile.TemporaryDirectory(prefix="cairn-luks-") as folder:
        try:
            vm = VirtualMachine(folder, [*DISKS, "old", "swap"], installs)
        except NotHere as missing:
            sys.exit(skip(missing))
        try:
            vm.start()
            for step in (a_master_moves_to_an_encrypted_disk, the_doctor_names_a_plain_disk_and_a_plain_index,
                         the_disk_and_the_index_are_converted, disks_are_unlocked_late_in_any_order, the_recovery_passphrase_replaces_tang):
                begin = time.monotonic()
                step(vm)
                print(f"ok      {step.__name__} ({time.monotonic() - begin:.0f} s)", flush=True)
        except Exception:
            print(vm.attempt("journalctl -n 60 --no-pager; cairn status").stdout)
            sys.exit(f"FAILED\n{traceback.format_exc()}")
        finally:
            vm.end()


if __name__ == "__main__":
    main()
