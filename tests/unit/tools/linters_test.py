"""tests/style/check.py with tools that fail to run, and with the real ESLint and tsc. Also deploy/install-linters.sh, with
a stand-in for npm."""

import json
import re
import sys
import unittest

from small_project import SOURCE, SmallProject

PAGE = "fs/dashboard/page"


class Tools(SmallProject):
    TOOLS = {"bin/clang-format-22": "format", "bin/flake8": "python", "bin/mypy": "python", "bin/shellcheck": "shell",
             "node_modules/.bin/eslint": "javascript", "node_modules/.bin/tsc": "javascript", "bin/clang-tidy-22": "tidy", "bin/g++": "includes"}

    def setUp(self):
        super().setUp()
        for name in ("tests/style/check.py", "tests/style/phrases.py"):
            self.write(name, (SOURCE / name).read_text())
        self.write(".gitignore", "/bin/\n/build/\n/node_modules/\n__pycache__/\n")
        self.write("old.py", "def broken(:\n")
        self.commit()

    def check(self, part, status, since="HEAD"):
        return self.run_command("tests/style/check.py", "--since", since, "--only", part, status=status)

    def test_each_tool_that_fails_to_run_fails_the_check(self):
        for name in ("new.cc", "new.py", "new.sh", "new.js"):
            self.write(name, "\n")
        entry = {"directory": str(self.root), "file": str(self.root / "new.cc"), "command": "g++ -c new.cc"}
        self.write("build/release/compile_commands.json", json.dumps([entry]))
        working = {name: "#!/bin/sh\necho []\n" if "eslint" in name else "#!/bin/sh\n" for name in self.TOOLS} | {"bin/clang-format-22": "#!/bin/sh\necho\n"}
        for name, text in working.items():
            self.write(name, text)
        self.check(",".join(self.TOOLS.values()), status=0)
        # The last one has a finding on an old line before it fails.
        for failure in ("exit 1", "kill -KILL $$", "echo old.py:1:1: error: finding; exit 2"):
            for name, part in self.TOOLS.items():
                with self.subTest(name, failure=failure):
                    self.write(name, f"#!/bin/sh\necho the reason >&2\n{failure}\n")
                    self.assertRegex(self.check(part, status=1), rf"(?s){re.escape(name.split('/')[-1])} failed to run.*the reason")
                self.write(name, working[name])

    def test_a_failure_of_git_is_not_an_empty_change(self):
        self.assertIn("git failed to run", self.check("text", status=1, since="no-such-commit"))

    def test_an_old_syntax_error_does_not_hide_new_lines(self):
        self.write("bin/mypy", "#!/bin/sh\n")
        self.write("old.py", "def broken(:\nimport os\n")
        self.assertRegex(self.check("python", status=1), "old.py:1:.* E999 ")

    def test_modules_with_the_same_name_are_checked(self):
        for directory in ("one", "two"):
            self.write(f"{directory}/same.py", "def untyped(value):\n    pass\n")
        self.assertRegex(self.check("python", status=1), r"one/same.py:1: .*annotation.*\ntwo/same.py:1: .*annotation")


class JavaScript(SmallProject):
    def setUp(self):
        super().setUp()
        for name in ("eslint.config.js", "package.json", f"{PAGE}/tsconfig.json", "tests/style/check.py", "tests/style/phrases.py"):
            self.write(name, (SOURCE / name).read_text())
        (self.root / "node_modules").symlink_to(SOURCE / "node_modules")
        self.write(f"{PAGE}/app.js", "export const title = document.title;\n")
        self.commit()

    def check(self, status):
        return self.run_command("tests/style/check.py", "--since", "HEAD", "--only", "javascript", status=status)

    def test_a_new_line_gets_the_findings_of_both_tools(self):
        self.check(status=0)
        self.write(f"{PAGE}/new.js", 'export var empty = document.body.innerHTML == "" && document.titel;\n')
        output = self.check(status=1)
        for rule in ("no-var", "eqeqeq", "no-restricted-properties"):
            self.assertRegex(output, rf"{PAGE}/new.js:1: .*\[{rule}\]")
        self.assertRegex(output, r"new.js\(1,\d+\): error TS\d+: .*titel")

    def test_a_refused_configuration_fails_the_check(self):
        self.write(f"{PAGE}/tsconfig.json", '{"compilerOptions": {"noSuchOption": true}}')
        self.assertIn("noSuchOption", self.check(status=1))
        self.write("eslint.config.js", 'export default [{ rules: { "no-such-rule": "error" } }];\n')
        self.assertRegex(self.check(status=1), r"(?s)eslint failed to run.*no-such-rule")


class Installation(SmallProject):
    def test_npm_runs_until_it_has_installed_the_current_lock_file(self):
        script = "deploy/install-linters.sh"
        self.write(script, (SOURCE / script).read_text())
        self.write("package-lock.json", "first")
        self.write("toolchain/node", "#!/bin/sh\n")
        (self.root / "bin/node").symlink_to(self.root / "toolchain/node")
        self.write("toolchain/npm", "#!/bin/sh\nmkdir node_modules; exit 1\n")
        self.assertIn("npm cannot install", self.run_command(script, status=1))
        self.write("toolchain/npm", '#!/bin/sh\necho "npm $1"\n')
        self.assertIn("npm ci", self.run_command(script))
        self.assertEqual("", self.run_command(script))
        self.write("package-lock.json", "second")
        self.assertIn("npm ci", self.run_command(script))


if __name__ == "__main__":
    if not (SOURCE / "node_modules/.bin/eslint").exists():
        print("not tested: ESLint is missing (deploy/install-deps.sh --check)")
        sys.exit(77)
    unittest.main()
