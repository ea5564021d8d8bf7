"""Which failures tests/run.sh repeats. The cases use the real main() of the system tests, but start no cluster."""

import unittest

from small_project import SOURCE, SmallProject

SCRIPT = """
import os, signal, subprocess, sys
sys.path.insert(0, "{source}/tests/system")
from local_cluster import main, own_servers, run, wait_ended, wait_for

def case(name, fail):
    def test(cluster):
        with open("{root}/attempts", "a+") as attempts:
            print(name, file=attempts)
            attempts.seek(0)
            first = attempts.read().split().count(name) == 1
        if first or name == "always":
            fail()
    test.__name__ = name
    return test

def race():
    wait_for("a round", lambda: False, 0)

def compare():
    assert b"written" == b"read"

def cairn(*words):
    run(["{root}/bin/cairn", *words])

def compare_and_clean_up():
    try:
        compare()
    finally:
        race()

def crash_a_mount():
    with open(os.environ["CAIRN_RUN_DIR"] + "/mount.log", "w") as log:
        log.write('mount.died how="signal 11" action=restart' + 100 * "\\n")
    race()

def crash_a_daemon():
    pid = int(run(["sh", "-c", "ulimit -c 0; {root}/bin/cairn-daemon 600 >/dev/null 2>&1 & echo $!"]).stdout)
    wait_for("its start", lambda: "cairn" in open(f"/proc/{{pid}}/comm").read())
    os.kill(pid, signal.SIGSEGV)
    wait_ended("the daemon", pid)

def crash_a_restarted_server():
    own_servers.append(subprocess.Popen(["sh", "-c", "ulimit -c 0; kill -SEGV $$"]))
    wait_ended("the server", own_servers[0].pid)
    race()

main([case("sound", lambda: None), {cases}])
"""


class Flaky(SmallProject):
    def setUp(self):
        super().setUp()
        self.write("bin/cairn", '#!/bin/sh\n[ "$2" != crash ] || kill -KILL $$\nexit 1\n')
        (self.root / "bin/cairn-daemon").symlink_to("/bin/sleep")

    def attempts(self, cases, *options, status, name="mount_test"):
        self.write("attempts", "")
        self.write(f"tests/{name}.py", SCRIPT.format(source=SOURCE, root=self.root, cases=cases))
        self.output = self.run_tests("-R", f"^{name}$", *options, status=status)
        self.assertEqual("FLAKY" in self.output, status == 0 and bool(cases), self.output)
        return (self.root / "attempts").read_text().split()

    def test_only_the_failed_cases_are_repeated_and_printed_with_their_first_log(self):
        self.assertEqual(self.attempts('case("a", race), case("b", lambda: cairn("mirror", "promote"))', status=0), ["sound", "a", "b", "a", "b"])
        self.assertRegex(self.output, r"(?s)mount_test a: the first attempt.*a round: not within 0 s.*FLAKY: mount_test a\nFLAKY: mount_test b\n")

    def test_a_case_is_repeated_once(self):
        self.assertEqual(self.attempts('case("always", race)', status=1), ["sound", "always", "always"])

    def test_other_failures_are_final(self):
        for failure in ("compare", "compare_and_clean_up", "crash_a_mount", "crash_a_daemon", "crash_a_restarted_server",
                        'lambda: cairn("status", "crash")', 'lambda: cairn("sync")', 'lambda: run(["cmp", "/bin/sh", "/dev/null"])'):
            with self.subTest(failure):
                self.assertEqual(self.attempts(f'case("a", race), case("b", {failure})', status=1), ["sound", "a", "b"])
        with self.subTest("three cases"):
            self.assertEqual(self.attempts('*(case(name, race) for name in "abc")', status=1), ["sound", "a", "b", "c"])
        with self.subTest("not a system test"):
            self.assertEqual(self.attempts('case("a", race)', status=1, name="script_test"), ["sound", "a"])

    def test_repeat_runs_a_test_several_times_and_forgives_nothing(self):
        self.assertEqual(self.attempts("", "--repeat", "3", status=0), 3 * ["sound"])
        self.assertEqual(self.attempts('case("a", race)', "--repeat", "3", status=1), ["sound", "a"])


if __name__ == "__main__":
    unittest.main()
