"""Every alert is tested, and tells the person on call what to run and where to read on."""

import re
import unittest
from pathlib import Path

OBSERVABILITY = Path(__file__).resolve().parents[1]
ALERTS = dict(rule.split("\n", 1) for rule in (OBSERVABILITY / "rules.yaml").read_text().split("- alert: ")[1:])
RUNBOOK = re.compile(r"runbook_url: https://github.com/quorate/quorate/blob/main/(docs/[\w./-]+)(?:#(.+))?")


def anchors(page):
    headings = re.findall(r"^#+ (.+)", page.read_text(), re.MULTILINE)
    return [re.sub(r"[^\w-]", "", heading.lower().replace(" ", "-")) for heading in headings]


class Rules(unittest.TestCase):
    def test_every_alert_has_a_case(self):
        cases = "".join(file.read_text() for file in OBSERVABILITY.glob("*.test.yaml"))
        for name in ALERTS:
            assert f'"{name}"' in cases, name

    def test_every_action_names_a_command(self):
        for name, rule in ALERTS.items():
            with self.subTest(name):
                action = rule.partition("action:")[2].partition("runbook_url:")[0]
                assert re.search("`.+`", action)
                assert "/readyz" not in action, "with an auth file, it gives no reason"

    def test_every_runbook_exists(self):
        for name, rule in ALERTS.items():
            with self.subTest(name):
                page, anchor = RUNBOOK.search(rule).groups()
                assert anchor in [None, *anchors(OBSERVABILITY.parent / page)], (page, anchor)
