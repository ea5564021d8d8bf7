"""The messages of deploy/quickstart.sh when it cannot build in a container, and what reaches the engine.
Its PATH has only stand-ins for apt and for engines."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[3]
NO_DAEMON = "echo 'Cannot connect to the Docker daemon' >&2; exit 1"
DENIED = "echo 'connect: Permission denied' >&2; exit 1"


class QuickstartMessages(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="cairn-test-")))
        self.clone = self.directory / "clone"
        shutil.copytree(SOURCE / "deploy/builder", self.clone / "deploy/builder")
        shutil.copy(SOURCE / "deploy/quickstart.sh", self.clone / "deploy")
        for name in ("bash", "dirname", "env", "grep", "realpath", "sed", "timeout"):
            (self.directory / name).symlink_to(shutil.which(name))
        self.program("id", '[ "$1" = -u ] && echo 1000 || echo alice')

    def program(self, name, script):
        (self.directory / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.directory / name).chmod(0o755)

    def refusal(self, **variables):
        done = subprocess.run([self.clone / "deploy/quickstart.sh", self.directory / "mnt"], env={"PATH": str(self.directory), **variables},
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1, done)
        self.assertNotIn("==", done.stdout, "no step has started")
        self.assertNotIn("not found", done.stderr)
        return done.stderr

    def test_without_an_engine_it_names_both_ways_to_continue(self):
        self.assertRegex(self.refusal(), "(?s)needs podman or docker.*dnf install podman.*--portable")

    def test_without_a_compiler_or_an_engine_it_installs_nothing(self):
        shutil.copy(SOURCE / "deploy/install-toolchain.sh", self.clone / "deploy")
        for name in ("sort", "uname"):
            (self.directory / name).symlink_to(shutil.which(name))
        self.program("apt-get", "exit 1")
        self.assertRegex(self.refusal(), "(?s)GCC 16.*needs podman or docker")

    def test_a_client_without_an_engine_is_explained_without_calling_sudo(self):
        self.program("docker", NO_DAEMON)
        self.assertRegex(self.refusal(), "'docker info' fails:\n +Cannot connect to the Docker daemon\n.*systemctl start docker")

    def test_docker_is_tried_after_a_broken_podman(self):
        self.program("podman", "echo 'no user namespaces' >&2; exit 125")
        self.program("docker", NO_DAEMON)
        self.assertRegex(self.refusal(), "(?s)no user namespaces.*Cannot connect")
        self.assertNotIn("namespaces", self.refusal(CAIRN_ENGINE="docker"))

    def test_sudo_reaches_the_same_engine(self):
        self.program("docker", f'echo "$AS at $DOCKER_HOST" >&2; {DENIED}')
        self.program("sudo", 'exec env -i PATH="$PATH" AS=root "$@"')
        address = f"unix://{self.directory}/no socket"
        self.assertIn(f"root at {address}", self.refusal(DOCKER_HOST=address))

    def test_the_proxy_reaches_dockers_build_through_sudo(self):
        for name in ("cat", "cut", "sha256sum"):
            (self.directory / name).symlink_to(shutil.which(name))
        for name in ("install-deps.sh", "install-toolchain.sh"):
            shutil.copy(SOURCE / "deploy" / name, self.clone / "deploy")
        script = self.clone / "deploy/quickstart.sh"
        script.write_text(script.read_text().replace("/dev/fuse", "/dev/null"))
        self.program("test", "exit 0")
        self.program("fusermount3", "exit 0")
        self.program("docker", f'[ "$AS" ] || {{ {DENIED}; }}; [ "$1" = info ] || {{ echo "$* with $http_proxy" >&2; exit 1; }}')
        self.program("sudo", 'case $1 in --preserve-env=http_proxy) shift ;; *) unset http_proxy ;; esac; AS=root exec "$@"')
        done = subprocess.run([script, self.directory / "mnt"], env={"PATH": str(self.directory), "http_proxy": "http://me:secret@proxy.example"},
                              capture_output=True, text=True, check=False)
        self.assertRegex(done.stderr, "build .*--build-arg=http_proxy .* with http://me:secret@proxy.example")
        self.assertEqual(done.stderr.count("secret"), 1, "other users can read the arguments")

    def test_a_refused_user_without_sudo_gets_both_reasons(self):
        self.program("docker", DENIED)
        self.assertRegex(self.refusal(), "(?s)Permission denied.*install sudo")

    def test_the_chosen_engine_must_be_known_and_installed(self):
        self.assertIn("use podman or docker", self.refusal(CAIRN_ENGINE="other"))
        self.assertIn("which needs docker.", self.refusal(CAIRN_ENGINE="docker"))

    def test_a_colon_in_the_path_is_refused(self):
        self.clone = self.clone.rename(self.directory / "a:b")
        self.assertIn("path with a colon", self.refusal())


if __name__ == "__main__":
    unittest.main()
