"""What can happen to an ensemble, and the alerts that have to fire then.

Each situation is a scrape job. It begins with healthy servers. `happen` causes the trouble, and returns the alerts:
each is a name, with the address of the server if the alert is about one.
"""

import os
import signal
import tempfile
from pathlib import Path

from credentials import Certificate, Issuer
from servers import MIB, QUORATE, http, run, start_ensemble

# More than the segments of the log that a server has reserved.
WRITES_UNTIL_FULL_MAX = 50


def down(*addresses):
    return {f"QuorateServerDown {address}" for address in addresses}


def scrape(job, addresses, **settings):
    return {"job_name": job, "static_configs": [{"targets": addresses}], **settings}


def back_up(server, **options):
    run(QUORATE, "backup", "--server", server.grpc, Path(tempfile.mkdtemp()) / "backup.qsnap", **options)


class Situation:
    size = 3

    def __init__(self, *arguments):
        self.servers = start_ensemble(self.size, *arguments)

    @property
    def job(self):
        return f"quorate-{type(self).__name__}"

    def scrape_configs(self):
        return [scrape(self.job, [server.health for server in self.servers])]

    def leader_first(self):
        return sorted(self.servers, key=lambda server: not server.leads())


class Healthy(Situation):
    """Servers with an auth file and a tenant, scraped as docs/reference/metrics.md shows it."""

    def __init__(self):
        self.issuer = Issuer()
        self.operator = self.issuer.mint("--scope=cluster:read,cluster:admin")
        self.member = self.issuer.mint("--tenant=shop", "--auth=auth.toml")
        self.as_operator = {**os.environ, "QUORATE_TOKEN": self.operator}
        super().__init__(f"--auth={self.issuer.auth_file}", "--snapshot-bytes=1MiB")

    def scrape_configs(self):
        tenants = scrape(
            f"{self.job}-tenants",
            [server.http for server in self.servers],
            authorization={"credentials": self.operator},
            metric_relabel_configs=[{"source_labels": ["__name__"], "regex": "quorate_tenant_.*", "action": "keep"}],
        )
        return [*super().scrape_configs(), tenants]

    def happen(self):
        create = ["tenant", "create", "shop", "--request-rate=3"]
        run(QUORATE, *create, "--server", self.servers[0].grpc, env=self.as_operator)
        return set()

    def work(self):
        """A little of everything that the dashboard shows, and a backup in time."""
        znodes = f"http://{self.servers[0].http}/v1/znodes"
        # First, because the writes use up the tenant's rate.
        http(f"{znodes}/missing", token=self.member)
        for _ in range(4):
            http(f"{znodes}/picture", "PUT", bytes(MIB // 4), self.member)
        back_up(self.servers[1], env=self.as_operator)


class TokenExpired(Situation):
    """Prometheus scrapes the HTTP API of healthy servers. Nothing may claim that they have no leader."""

    def __init__(self, healthy):
        self.servers, self.issuer = healthy.servers, healthy.issuer
        self.token_file = self.issuer.home / "prometheus.token"
        self.token_file.write_text(self.issuer.mint("--scope=cluster:read"))

    def scrape_configs(self):
        authorization = {"credentials_file": str(self.token_file)}
        return [scrape(self.job, [server.http for server in self.servers], authorization=authorization)]

    def happen(self):
        expired = self.issuer.backdate(self.token_file.read_text())
        assert "TOKEN_EXPIRED" in http(f"http://{self.servers[0].http}/metrics", token=expired)
        self.token_file.write_text(expired)
        return {"QuorateNoMetrics", *down(*(server.http for server in self.servers))}


class LeaderKilled(Situation):
    def happen(self):
        leader, *_ = self.leader_first()
        leader.kill()
        return {"QuorateOneFailureFromOutage", *down(leader.health)}


class TwoKilled(Situation):
    def happen(self):
        leader, follower, self.survivor = self.leader_first()
        leader.kill()
        follower.kill()
        return {"QuorateNoLeader", *down(leader.health, follower.health)}

    def probe(self):
        """Asks as a kubelet does. The answer 503 is no failed request of a client."""
        http(f"http://{self.survivor.health}/readyz")


class AllKilled(Situation):
    def happen(self):
        for server in self.servers:
            server.kill()
        return {"QuorateNoMetrics", *down(*(server.health for server in self.servers))}


class FollowerPaused(Situation):
    def happen(self):
        *_, follower = self.leader_first()
        follower.process.send_signal(signal.SIGSTOP)
        return {"QuorateOneFailureFromOutage", *down(follower.health)}


class DiskFull(Situation):
    def happen(self):
        return {"QuorateOneFailureFromOutage", self.fill_last_disk()}

    def fill_last_disk(self):
        servers = self.leader_first()
        leader, last = servers[0], servers[-1]
        last.fill_disk(free_bytes=0)
        for number in range(WRITES_UNTIL_FULL_MAX):
            if last.has_sample("quorate_disk_full 1"):
                break
            http(f"http://{leader.http}/v1/znodes/{number}", "PUT", bytes(MIB // 4))
        return f"QuorateDiskFull {last.health}"


class OnlyDiskFull(DiskFull):
    """No server accepts writes, but there is a leader."""

    size = 1

    def happen(self):
        return {self.fill_last_disk(), f"QuorateGatewayErrors {self.servers[0].health}"}

    def write(self):
        """Clients go on writing. Without them, only the last write that fills the disk may or may not fail."""
        http(f"http://{self.servers[0].http}/v1/znodes/refused", "PUT", bytes(MIB // 4))


class DiskFilling(Situation):
    size = 1

    def happen(self):
        self.servers[0].fill_disk(free_bytes=5 * MIB)
        return {f"QuorateDiskFilling {self.servers[0].health}"}


class CertificateExpires(Situation):
    size = 1

    def __init__(self):
        self.certificate = Certificate(days=15)
        super().__init__(f"--tls-cert={self.certificate.file}", f"--tls-key={self.certificate.key}")

    def happen(self):
        self.certificate.replace(days=13)
        return {f"QuorateCertificateExpires {self.servers[0].health}"}


class BackupOld(Situation):
    size = 1

    def happen(self):
        back_up(self.servers[0])
        return {"QuorateBackupOld"}

    def restart(self):
        """The server forgets its backup."""
        self.servers[0].kill()
        self.servers[0].start()
