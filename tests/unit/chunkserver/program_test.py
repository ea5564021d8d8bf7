"""The program cairn-chunkserver: its command line, its exit statuses, and how it starts and stops under systemd."""

import os
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

PROGRAM = Path(os.environ["CAIRN_BIN_DIR"]) / "cairn-chunkserver"
SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
PATIENCE = 180  # seconds until a wait counts as a hang


def run(*arguments):
    return subprocess.run([PROGRAM, *arguments], capture_output=True, text=True, timeout=PATIENCE)


class Server:
    """A server that has reported that it is ready. It is killed at the end if it is still running."""

    def __init__(self, folder, **settings):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(f"{folder}/notify")
        self.socket.settimeout(PATIENCE)
        self.log = Path(folder) / "log"
        arguments = [PROGRAM, "--set", f"log.file={self.log}"]
        for key, value in settings.items():
            arguments += ["--set", f"{key.replace('__', '.')}={value}"]
        self.process = subprocess.Popen(arguments, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                        env={**os.environ, "NOTIFY_SOCKET": f"{folder}/notify"})
        self.ready = self.socket.recv(100)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.kill()
        self.process.communicate()
        self.socket.close()
        os.unlink(self.log.parent / "notify")

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        out, err = self.process.communicate(timeout=PATIENCE)
        return self.process.returncode, out, err

    def address(self):
        line = next(line for line in self.log.read_text().splitlines() if " ready address=" in line)
        return line.split("address=")[1].split()[0]


class CommandLine(unittest.TestCase):
    def test_version_and_help(self):
        version = run("--version")
        self.assertEqual(version.returncode, 0)
        self.assertRegex(version.stdout, r"^cairn-chunkserver \d+\.\d+\.\d+(\+\S+)?\n$")
        usage = run("--help")
        self.assertEqual(usage.returncode, 0)
        for option in ("--config", "--set", "--example-config", "--version"):
            self.assertIn(option, usage.stdout)

    def test_wrong_usage_is_status_2(self):
        for arguments in (["--nonsense"], ["--set", "store.reserv=1"], ["--set", "store.reserve=much"], [],
                          ["--config", "/does/not/exist"],
                          ["--set", "chunkserver.masters=m", "--set", "store.directories=/d"]):
            result = run(*arguments)
            self.assertEqual(result.returncode, 2, arguments)
            self.assertEqual(result.stdout, "")
            self.assertNotEqual(result.stderr, "")

    def test_wrong_configuration_names_file_and_line(self):
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder) / "chunkserver.toml"
            path.write_text('[store]\ndirectories = ["/d"]\nreserve = "many"\n')
            result = run("--config", path)
            self.assertEqual(result.returncode, 2)
            self.assertIn(f"{path}:3", result.stderr)

    def test_example_is_the_one_in_deploy(self):
        example = run("--example-config")
        self.assertEqual(example.returncode, 0)
        self.assertEqual(example.stdout, (SOURCE / "deploy/config/chunkserver.toml").read_text())


class Process(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        self.settings = {"chunkserver__listen": "127.0.0.1:0", "chunkserver__masters": "127.0.0.1:1",
                         "store__directories": f"{self.folder}/data"}
        (Path(self.folder) / "data").mkdir()

    def arguments(self, **changed):
        out = []
        for key, value in {**self.settings, **changed}.items():
            out += ["--set", f"{key.replace('__', '.')}={value}"]
        return out

    def test_says_that_it_is_ready_and_stops_cleanly(self):
        with Server(self.folder, **self.settings) as server:
            self.assertEqual(server.ready, b"READY=1")
            self.assertRegex(server.address(), r"^tcp:127\.0\.0\.1:\d+$")
            self.assertEqual(server.stop(), (0, "", ""))

    def test_directory_in_use_is_named(self):
        with Server(self.folder, **self.settings):
            second = run(*self.arguments(log__file=f"{self.folder}/second"))
            self.assertEqual(second.returncode, 1)
            self.assertIn(f"{self.folder}/data", second.stderr)
            self.assertEqual(len(second.stderr.splitlines()), 1)

    def test_address_in_use_is_named(self):
        with Server(self.folder, **self.settings) as server:
            address = server.address()
            (Path(self.folder) / "other").mkdir()
            second = run(*self.arguments(log__file=f"{self.folder}/second", chunkserver__listen=address,
                                         store__directories=f"{self.folder}/other"))
            self.assertEqual(second.returncode, 1)
            self.assertIn(address.removeprefix("tcp:"), second.stderr)
            self.assertEqual(len(second.stderr.splitlines()), 1)

    def test_folder_of_somebody_else_is_refused(self):
        (Path(self.folder) / "data" / "letter.txt").write_text("dear")
        result = run(*self.arguments(log__file=f"{self.folder}/second"))
        self.assertEqual(result.returncode, 1)
        self.assertIn("letter.txt", result.stderr)
        self.assertEqual(os.listdir(f"{self.folder}/data"), ["letter.txt"])

    def test_a_missing_directory_is_not_made_unless_somebody_asks_for_it(self):
        data = Path(self.folder) / "data"
        data.rmdir()
        result = run(*self.arguments(log__file=f"{self.folder}/log"))
        self.assertEqual(result.returncode, 1)
        self.assertIn(f"install -d {data}", result.stderr)
        self.assertFalse(data.exists())
        made = run("--new-directory", data)
        self.assertEqual((made.returncode, made.stderr), (0, ""))
        with Server(self.folder, **self.settings) as server:
            self.assertEqual(server.stop()[0], 0)
        again = run("--new-directory", data)
        self.assertEqual(again.returncode, 1)
        self.assertIn("already", again.stderr)

    def test_a_disk_that_is_gone_is_named_and_the_others_serve(self):
        two = [f"{self.folder}/data", f"{self.folder}/other"]
        (Path(self.folder) / "other").mkdir()
        self.settings.update(store__directories=",".join(two), chunkserver__http="127.0.0.1:0")
        with Server(self.folder, **self.settings) as server:
            server.stop()
        shutil.rmtree(two[1])
        os.mkdir(two[1])  # a mount point whose disk is not mounted
        with Server(self.folder, **self.settings) as server:
            log = (Path(self.folder) / "log").read_text()
            self.assertIn(f'store.directory_left_out directory="{two[1]}" why="is empty, but contained chunks before', log)
            self.assertEqual(server.stop()[0], 0)
        self.assertEqual(os.listdir(two[1]), [])


if __name__ == "__main__":
    unittest.main()
