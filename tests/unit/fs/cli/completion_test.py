"""Completion in bash, zsh and fish. No cluster is needed."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

PROGRAMS = Path(os.environ["CAIRN_BIN_DIR"])
SOURCE = Path(os.environ["CAIRN_SOURCE_DIR"])
PATIENCE = 180  # seconds until a wait counts as a hang


class Completion(unittest.TestCase):
    def shell(self, *command):
        with tempfile.TemporaryDirectory() as home:
            done = subprocess.run(command, env={"PATH": f"{PROGRAMS}:{os.environ['PATH']}", "HOME": home}, cwd=home,
                                  stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout

    def test_bash_completes_commands(self):
        script = 'source <(cairn completion bash); COMP_WORDS=(cairn server dr) COMP_CWORD=2; _cairn; echo "${COMPREPLY[*]}"'
        self.assertEqual(self.shell("bash", "-c", script), "drain\n")

    def test_zsh_registers_the_completion(self):
        self.assertIn("_cairn", self.shell("zsh", "-fc", "source <(cairn completion zsh); echo $_comps[cairn]"))

    def test_the_packaged_file_for_zsh_completes_at_the_first_and_later_tabs(self):
        script = f"""
          zmodload zsh/zpty
          zpty user zsh -fi
          zpty -w user 'fpath=({SOURCE}/deploy/zsh $fpath); autoload -U compinit; compinit -u; bindkey -e'
          for words in 'server dr' 'remo'; do zpty -w user "cairn $words"$'\\t\\Caprint -r >>lines '; done
          zpty -w user exit
          zpty -r user >/dev/null
          cat lines"""
        self.assertEqual(self.shell("zsh", "-fc", script), "cairn server drain\ncairn remount\n")

    def test_fish_completes_commands_with_their_descriptions(self):
        script = "cairn completion fish | source; complete -C 'cairn remo'; complete -C 'cairn server drai'"
        remount, drain = self.shell("fish", "--no-config", "-c", script).splitlines()
        self.assertTrue(remount.startswith("remount\tReplace a mount's process"), remount)
        self.assertEqual(drain, "drain")


if __name__ == "__main__":
    unittest.main()
