"""A clone with the default setting of Git for Windows has the same bytes as any other."""

import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[3]
FILES = {".gitattributes": (SOURCE / ".gitattributes").read_bytes(), "deploy/container/with-cairn": b"#!/bin/sh\ntrue\n",
         "tests/fuzz/corpus/frame/text": b"one\r\ntwo\r\n", "tests/mutations/1.patch": b"-one\r\n+two\n", "docs/a.png": b"\0\r\n\n"}


class LineEndings(unittest.TestCase):
    def test_git_converts_no_file(self):
        top = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="cairn-test-")))
        for name, content in FILES.items():
            (top / name).parent.mkdir(parents=True, exist_ok=True)
            (top / name).write_bytes(content)
        for words in (["init"], ["add", "--force", "."], ["checkout-index", "--all", "--prefix=clone/"]):
            subprocess.run(["git", "-c", "core.autocrlf=true", *words], cwd=top, capture_output=True, check=True)
        self.assertEqual({name: (top / "clone" / name).read_bytes() for name in FILES}, FILES)


if __name__ == "__main__":
    unittest.main()
