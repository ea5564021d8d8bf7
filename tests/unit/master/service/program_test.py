"""The program cairn-master: options, exit statuses, the example configuration, readiness and signals."""

import os
import signal
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

PROGRAM = Path(os.environ["CAIRN_BIN_DIR"]) / "cairn-master"
SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
PATIENCE = 180  # seconds until a wait counts as a hang


def run(*arguments):
    return subprocess.run([PROGRAM, *arguments], capture_output=True, text=True, timeout=PATIENCE)


class CommandLine(unittest.TestCase):
    def test_example_is_the_one_in_deploy(self):
        example = run("--example-config")
        self.assertEqual(example.returncode, 0)
        self.assertEqual(example.stdout, (SOURCE / "deploy/config/master.toml").read_text())

    def test_the_example_is_a_configuration_that_is_taken(self):
        with tempfile.TemporaryDirectory() as folder:
            # Without --init, an empty directory ends the program, but only after it has read the configuration.
            result = run("--config", SOURCE / "deploy/config/master.toml", "--set", f"master.folder={folder}/m")
            self.assertEqual(result.returncode, 1, result.stderr)
            self.assertIn("--init", result.stderr)


class Prepare(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.settings = ["--set", f"master.folder={self.folder}/master", "--set", "master.listen=127.0.0.1:0"]

    def test_a_cluster_that_cannot_be_reached_is_not_made(self):
        """Certificates that are created later would not match the cluster in this directory."""
        refused = run("--init", *self.settings, "--set", "master.listen=0.0.0.0:0")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("cairn cluster init", refused.stderr)
        self.assertFalse((self.folder / "master").exists())

    def test_a_wrong_address_is_named_before_the_cluster_is_made(self):
        with socket.create_server(("127.0.0.1", 0)) as used:
            port = used.getsockname()[1]
            for key, value in (("http", "9401"), ("http", f"127.0.0.1:{port}"), ("listen", "9400"), ("advertise", "host")):
                for prepare in ([], ["--prepare"]):
                    refused = run("--init", *prepare, *self.settings, "--set", f"master.{key}={value}")
                    self.assertEqual(refused.returncode, 1, refused.stderr)
                    self.assertIn(f"master.{key}", refused.stderr)
                    self.assertFalse((self.folder / "master").exists())

    def test_the_next_start_needs_no_option(self):
        made = run("--prepare", "--init", *self.settings)
        self.assertEqual((made.returncode, made.stderr), (0, ""))
        again = run("--prepare", "--init", *self.settings)
        self.assertEqual(again.returncode, 0)
        self.assertIn("already prepared", again.stdout)
        with subprocess.Popen([PROGRAM, *self.settings], stderr=subprocess.PIPE, text=True) as process:
            try:
                self.assertTrue(any(" master.ready " in line for line in process.stderr))
            finally:
                process.kill()

    def test_the_data_of_a_newer_release_ends_it_with_status_2(self):
        """systemd does not start it again then."""
        self.assertEqual(run("--prepare", "--init", *self.settings).returncode, 0)
        with open(self.folder / "master/identity", "r+b") as identity:
            identity.seek(8)
            identity.write(b"\x02")
        refused = run(*self.settings)
        self.assertEqual(refused.returncode, 2, refused.stderr)
        self.assertIn("has version 2", refused.stderr)

    def test_a_heartbeat_that_cannot_prevent_elections_is_reported(self):
        made = run("--prepare", "--init", *self.settings, "--set", "consensus.heartbeat=500ms")
        self.assertEqual(made.returncode, 0)
        self.assertIn("master.heartbeat_too_rare heartbeat_ms=500 election_timeout_ms=500", made.stderr)

    def test_what_to_join_is_known_from_the_certificate(self):
        refused = run("--prepare", "--join", *self.settings)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("certificate", refused.stderr)

    @unittest.skipUnless(os.geteuid() == 0, "only root can give files away")
    def test_the_folder_belongs_to_the_user_of_the_folder_above(self):
        os.chown(self.folder, 65534, 65534)
        self.assertEqual(run("--prepare", "--init", *self.settings).returncode, 0)
        for path in [self.folder / "master", *(self.folder / "master").rglob("*")]:
            self.assertEqual((path.stat().st_uid, path.stat().st_gid), (65534, 65534), path)


class Process(unittest.TestCase):
    def test_says_that_it_is_ready_and_stops_cleanly(self):
        with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as ready:
            ready.bind(f"{folder}/notify")
            ready.settimeout(PATIENCE)
            log = Path(folder) / "log"
            process = subprocess.Popen(
                [PROGRAM, "--init", "--set", f"log.file={log}", "--set", "master.listen=127.0.0.1:0", "--set",
                 f"master.folder={folder}/master"],
                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                env={**os.environ, "NOTIFY_SOCKET": f"{folder}/notify"})
            try:
                self.assertEqual(ready.recv(100), b"READY=1")
                # By now, the server accepts connections and handles signals.
                line = next(line for line in log.read_text().splitlines() if " master.ready address=" in line)
                port = line.split("address=")[1].split()[0].rsplit(":", 1)[1]
                socket.create_connection(("127.0.0.1", int(port)), timeout=PATIENCE).close()
                process.send_signal(signal.SIGHUP)
                process.send_signal(signal.SIGTERM)
                out, err = process.communicate(timeout=PATIENCE)
                self.assertEqual((process.returncode, out, err), (0, "", ""))
                self.assertIn("master.stopped", log.read_text())
            finally:
                if process.poll() is None:
                    process.kill()
                    process.communicate()


if __name__ == "__main__":
    unittest.main()
