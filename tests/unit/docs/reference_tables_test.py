"""The manual's tables of metrics, alerts, warnings, log events, RPC methods, log commands, records and system tests match the code."""

import os
import re
import unittest
from functools import cache
from pathlib import Path

SOURCE = Path(os.environ.get("CAIRN_SOURCE_DIR") or Path(__file__).parents[3])


@cache
def code():
    files = (path for part in ("common", "master", "chunkserver", "fs") for path in sorted((SOURCE / part).rglob("*")))
    return "\n".join(path.read_text() for path in files if path.suffix in (".cc", ".h"))


def rows(page, heading):
    """The tables' rows, each a list of cells, from this heading to the next one of its level."""
    text = (SOURCE / "docs" / page).read_text()
    level = heading.split(" ")[0]
    section = re.search(rf"^{re.escape(heading)}\n(.*?)(?=^#{{1,{len(level)}}} |\Z)", text, re.M | re.S)
    assert section, f"{page} has no heading '{heading}'"
    lines = [line for line in section[1].splitlines() if line.startswith("|") and not line.startswith("|---")]
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in lines]


def names(cell):
    return re.findall(r"`([^`]+)`", cell)


class ReferenceTables(unittest.TestCase):
    maxDiff = None

    def test_metrics(self):
        registered = re.findall(r'\b(counter|gauge|histogram|set|show)\(\s*"(cairn_\w+)"', code())
        in_code = {name: "gauge" if call in ("set", "show") else call for call, name in registered}
        self.assertEqual(set(re.findall(r'"(cairn_[a-z_]+)"', code())), set(in_code), "a metric that this test does not see")
        documented = {name: row[1] for row in rows("metrics.md", "# Metrics") for name in names(row[0])}
        self.assertEqual(in_code, documented)

    def test_alerts(self):
        rules = (SOURCE / "deploy/monitoring/alerts.yml").read_text()
        in_code = [(re.match(r"\w+", rule)[0], re.search(r"severity: (\w+)", rule)[1], *re.findall(r"for: (\d+)", rule))
                   for rule in rules.split("- alert: ")[1:]]
        table = rows("monitoring.md", "## Alerts")[1:]
        documented = [(*names(row[0]), row[1], *re.findall(r"for (\d+) (?:minute|hour)", row[2])) for row in table]
        self.assertCountEqual(in_code, documented)
        metrics = {re.match(r"\w+", rule)[0]: set(re.findall(r"\b(?:cairn_\w+|up)\b(?:{.*?})?", rule.split("labels:")[0]))
                   for rule in rules.split("- alert: ")[1:]}
        self.assertEqual(metrics, {names(row[0])[0]: set(names(row[3])) for row in table})

    def test_warnings(self):
        """Each code is documented and used. The general alerts omit only codes that have their own."""
        kinds = re.findall(r'{(WarningCode::\w+),\s+"(\w+)",\s+(\w+)', (SOURCE / "common/proto/warnings.cc").read_text())
        table = rows("warnings.md", "# Warnings")[1:]
        self.assertCountEqual([(name, "critical" if level == "kCritical" else "warning") for _, name, level in kinds],
                              [(*names(row[0]), row[1]) for row in table])
        uses = re.findall(r"WarningCode::\w+", code())
        self.assertEqual([], [name for enumerator, name, _ in kinds if uses.count(enumerator) < 2])
        rules = (SOURCE / "deploy/monitoring/alerts.yml").read_text()
        own = {names(row[0])[0]: alert for row in table for alert in names(row[3])}
        self.assertCountEqual(set(own) - {"no_leader"}, "|".join(re.findall(r'code!~"(.*?)"', rules)).split("|"))
        self.assertLessEqual(set(own.values()), set(re.findall(r"alert: (\w+)", rules)))
        self.assertEqual(rules, (SOURCE / "deploy/helm/cairn/files/alerts.yml").read_text(), "copy the rules into the chart")

    def test_log_events(self):
        """Each documented event exists, and each warning and error is documented."""
        events = {name for row in rows("logs.md", "# Log events") for name in names(row[0])}
        self.assertEqual(set(), events - set(re.findall(r'"([a-z_]+\.[a-z_]+)"', code())))
        calls = r'log_error\(|log_warning\(|chunk_log\.failed\(|LogLevel::k(?:Warning|Error)[^;"]*,|accept_failed_event ='
        only_simulated = {"kv.journal_cut"}
        self.assertEqual(set(), set(re.findall(rf'(?:{calls})\s*"([a-z_.]+)"', code())) - events - only_simulated)

    def test_messages(self):
        """Each message that the troubleshooting table quotes is in the code."""
        texts = re.sub(r'"\s*\n\s*"', "", code())
        table = rows("troubleshooting.md", "# Troubleshooting")
        quoted = [text for row in table for text in names(row[0]) if " " in text]
        self.assertEqual([], [text for text in quoted if not text.startswith("cairn ") and text not in texts])

    def test_rpc_methods(self):
        in_code = {(int(number), name) for number, name in re.findall(r'CAIRN_METHOD\((\d+), "(\w+)"', code())}
        untyped = re.findall(r"MethodId k(\w+)Method = (\w+);", code())
        in_code |= {(int(number, 0), re.sub(r"(?<!^)(?=[A-Z])", "_", name).lower()) for name, number in untyped}
        table = [row for row in rows("internals/formats.md", "## Messages") if row[0].isdigit()]
        self.assertEqual(in_code, {(int(row[0]), names(row[1])[0]) for row in table})
        for_admins = {int(number) for number in re.findall(r"CAIRN_METHOD\((\d+),[^)]*, (?:kAdmins|kGroup)\)", code())}
        self.assertEqual(for_admins, {int(row[0]) for row in table if row[2].startswith("administrator")})

    def test_log_commands(self):
        variant = re.search(r"using CommandVariant =\s*std::variant<(.*?)>;", (SOURCE / "master/namespace/command.h").read_text(), re.S)
        in_code = {(number, name.strip()) for number, name in enumerate(variant[1].split(",")) if "ReservedCommand" not in name}
        table = [row for row in rows("internals/formats.md", "## Master's commands") if row[0].isdigit()]
        self.assertEqual(in_code, {(int(row[0]), names(row[1])[0]) for row in table})

    def test_record_kinds(self):
        for source, heading in (("master/namespace/keys.h", "## Metadata records"), ("chunkserver/store/key_layout.h", "## Chunk store")):
            in_code = re.findall(r"\bk\w+ = '(\w)'", (SOURCE / source).read_text())
            documented = [name for row in rows("internals/formats.md", heading) for name in names(row[0]) if len(name) == 1]
            self.assertCountEqual(in_code, documented, heading)

    def test_system_tests(self):
        """Each test in CTest, except variants that only run for longer, or run other cases in a later tier."""
        registered = re.findall(r"(?:NAME |cairn_test\(|cairn_system_test\()(\w+_test)\b", (SOURCE / "tests/system/CMakeLists.txt").read_text())
        documented = [name for row in rows("internals/testing.md", "## System tests") for name in names(row[0])]
        self.assertCountEqual([name for name in registered if not name.endswith(("_long_test", "_ci_test"))], documented)


if __name__ == "__main__":
    unittest.main()
