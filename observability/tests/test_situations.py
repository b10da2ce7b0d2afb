"""In each situation exactly the right alerts fire, and the dashboard has data. All situations run side by side."""

import json
import re
import time
import unittest
from pathlib import Path

import situations
from prometheus import SCRAPE_SECONDS, Prometheus

DASHBOARD = Path(__file__).resolve().parents[1] / "dashboard.json"

# Only a failing test waits this long.
WAIT_SECONDS_MAX = 120

# Alerts count as settled when they have stayed the same for this time.
STEADY_SECONDS = 2 * SCRAPE_SECONDS

# These fire rightly if the machine is overloaded.
ALERTS_OF_LOAD = {"QuorateGatewaySlow", "QuorateSlowCommits", "QuorateSlowDisk", "QuorateStalls"}


def wait_until_empty(find_problems, meanwhile=lambda: None):
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while problems := find_problems():
        assert time.monotonic() < deadline, problems
        meanwhile()
        time.sleep(0.5)


def wait_until(condition):
    wait_until_empty(lambda: [] if condition() else ["timed out"])


def describe(alert):
    """The alert in the form in which situations expect it."""
    words = [alert["labels"]["alertname"], alert["labels"].get("instance"), alert["state"] != "firing" and "(pending)"]
    return " ".join(filter(None, words))


def queries():
    """The queries of the dashboard, each with the title of its panel."""
    panels = json.loads(DASHBOARD.read_text())["panels"]
    return [(panel["title"], target["expr"]) for panel in panels for target in panel.get("targets", [])]


class Situations(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.healthy = situations.Healthy()
        cls.token_expired = situations.TokenExpired(cls.healthy)
        cls.leader_killed = situations.LeaderKilled()
        cls.two_killed = situations.TwoKilled()
        cls.follower_paused = situations.FollowerPaused()
        cls.disk_full = situations.DiskFull()
        cls.only_disk_full = situations.OnlyDiskFull()
        cls.certificate_expires = situations.CertificateExpires()
        cls.backup_old = situations.BackupOld()
        everything = [
            *(cls.backup_old, cls.healthy, cls.token_expired, cls.leader_killed, cls.two_killed),
            *(situations.AllKilled(), cls.follower_paused, cls.certificate_expires),
            *(cls.disk_full, cls.only_disk_full, situations.DiskFilling()),
        ]
        cls.prometheus = Prometheus([job for situation in everything for job in situation.scrape_configs()])
        wait_until(cls.prometheus.is_ready)
        wait_until_empty(lambda: cls.find_unhealthy(everything))
        cls.expected = {situation.job: situation.happen() for situation in everything}
        cls.expected[f"{cls.healthy.job}-tenants"] = set()

    @classmethod
    def find_unhealthy(cls, everything):
        def is_healthy(situation):
            for server in situation.servers:
                server.assert_runs()
            serving = cls.prometheus.values(f'quorate_serving{{job="{situation.job}"}} == 1')
            return len(serving) == len(situation.servers) and not cls.alerts(situation.job)

        return {situation.job: cls.alerts(situation.job) for situation in everything if not is_healthy(situation)}

    @classmethod
    def alerts(cls, job):
        alerts = cls.prometheus.alerts(job)
        return {describe(alert) for alert in alerts if alert["labels"]["alertname"] not in ALERTS_OF_LOAD}

    def live(self):
        self.healthy.work()
        self.two_killed.probe()
        self.only_disk_full.write()

    def wait_for_alerts(self, jobs):
        right_since = dict.fromkeys(jobs)

        def find_unsettled():
            unsettled = {}
            for job in list(right_since):
                alerts, now = self.alerts(job), time.monotonic()
                right_since[job] = (right_since[job] or now) if alerts == self.expected[job] else None
                if right_since[job] and now - right_since[job] >= STEADY_SECONDS:
                    del right_since[job]
                else:
                    unsettled[job] = {"missing": self.expected[job] - alerts, "wrong": alerts - self.expected[job]}
            return unsettled

        wait_until_empty(find_unsettled, self.live)

    def panel_values(self, expression, situation):
        for variable, value in ("$__rate_interval", "5m"), ("$job", situation.job), ("$instance", ".*"):
            expression = expression.replace(variable, value)
        return self.prometheus.values(expression)

    def test_alerts_are_exactly_the_right_ones(self):
        self.wait_for_alerts(self.expected)
        for alert in self.prometheus.get("alerts")["alerts"]:
            assert not re.search("<error|<no value>", " ".join(alert["annotations"].values())), alert
        for situation, error in [
            (self.leader_killed, "connection refused"),
            (self.follower_paused, "context deadline exceeded"),
            (self.token_expired, "401 Unauthorized"),
        ]:
            wait_until(lambda job=situation.job, error=error: error in self.prometheus.scrape_errors(job))

    def test_backup_stays_old_after_a_restart(self):
        known = f'quorate_backup_timestamp_seconds{{job="{self.backup_old.job}"}}'
        wait_until(lambda: self.prometheus.values(f"{known} > 0"))
        self.backup_old.restart()
        wait_until(lambda: self.prometheus.values(f"{known} == 0"))
        self.wait_for_alerts([self.backup_old.job])

    def test_dashboard_has_data(self):
        elsewhere = {"Election time": self.leader_killed, "Certificates": self.certificate_expires}

        def find_empty():
            shown = [(title, query, elsewhere.get(title, self.healthy)) for title, query in queries()]
            return [(title, query) for title, query, situation in shown if not self.panel_values(query, situation)]

        wait_until_empty(find_empty, self.live)

    def test_dashboard_shows_the_trouble(self):
        first_queries = dict(reversed(queries()))
        checks = [
            ("Serving", self.leader_killed, lambda values: values == [2]),
            ("Leader", self.two_killed, lambda values: values == []),
            ("Full disks", self.disk_full, lambda values: sorted(values) == [0, 0, 1]),
            ("Free disk space", self.disk_full, lambda values: sum(value < 0.1 for value in values) == 1),
            ("Certificates", self.certificate_expires, lambda values: [value // 86400 for value in values] == [12]),
        ]

        def find_wrong():
            shown = [(title, self.panel_values(first_queries[title], where), ok) for title, where, ok in checks]
            return [(title, values) for title, values, ok in shown if not ok(values)]

        wait_until_empty(find_wrong)
