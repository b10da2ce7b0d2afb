"""The chart and the manifests in a cluster: pods form an ensemble, join and leave it, are updated, and take backups."""

import itertools
import json
import os
import socket
import threading
import time
import uuid
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
from kazoo.client import KazooClient

from certificates import create_certificates
from cluster import NODE, Cluster, Manifest
from conftest import PROGRAM, REPOSITORY, build_image
from containers import run, wait_until

CHART = "packaging/helm/quorate"
RELEASED_IMAGE = "quorate:0.1.7"
# Less than a pod takes to come back, and more than an election.
PAUSE_MAX_SECONDS = 8
SERVERS = [f"quorate-{number}.quorate-servers" for number in range(1, 6)]

ON = {"enabled": True}
# The tests write with the credentials of the servers' pods.
GRANT = """
[[grant]]
to = "jwt:k8s/system:serviceaccount:NAMESPACE:quorate"
scopes = ["znode:read", "znode:write"]
"""
VALUES = {"plain": {}, "tls": {"tls": ON}, "tokens": {"tls": ON, "tokens": ON | {"authFile": GRANT}}}
ONE_NODE = {"separateNodes": False, "resources": {"requests": {"cpu": "10m", "memory": "64Mi"}}}


def is_ready(pod: Manifest) -> bool:
    conditions = {condition["type"]: condition["status"] for condition in pod["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


class Ensemble:
    """What an operator does with the ensemble in a new namespace, which has secrets for TLS."""

    def __init__(self, cluster: Cluster, directory: Path) -> None:
        self.cluster = cluster
        self.directory = directory
        self.namespace = uuid.uuid4().hex
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        cluster.call("POST", "namespaces", {"metadata": {"name": self.namespace, "labels": labels}})
        servers = [*SERVERS, f"*.quorate-observers-servers.{self.namespace}.svc"]
        self.create_secret("quorate-tls", [*servers, "quorate", "quorate-observers"])
        self.create_secret("quorate-peer-tls", servers)

    def create_secret(self, name: str, hosts: list[str]) -> None:
        certificates = create_certificates(self.directory / name, hosts)
        files = {file: (certificates / file).read_text() for file in ("tls.crt", "tls.key", "ca.crt")}
        self.call("POST", "secrets", {"metadata": {"name": name}, "stringData": files})

    def call(self, method: str, path: str, body: Manifest | None = None) -> Manifest:
        return self.cluster.call(method, f"namespaces/{self.namespace}/{path}", body)

    def run(self, program: str, *arguments: str | Path) -> str:
        return run(program, f"--namespace={self.namespace}", *arguments)

    def quorate(self, *arguments: str, pod: int | str = 1) -> str:
        return self.run("kubectl", "exec", f"quorate-{pod}", "--", "quorate", *arguments)

    def members(self) -> dict:
        return json.loads(self.quorate("members", "--output=json"))

    def restrict(self, path: str) -> None:
        """Gives a znode an ACL that admits none of the chart's pods."""
        self.quorate("setAcl", path, "ip:192.0.2.1:cdrwa")

    def ids(self, membership: str) -> list[int]:
        return [member["server_id"] for member in self.members()["members"] if member["membership"] == membership]

    def pod(self, number: int) -> Manifest:
        return self.call("GET", f"pods/quorate-{number}")

    def address(self) -> str:
        """Returns the host of the service for clients, once the node routes it. That is later than a pod is ready."""
        address = self.call("GET", "services/quorate")["spec"]["clusterIP"]

        def connect() -> bool:
            with socket.create_connection((address, 7181), timeout=3):
                return True

        wait_until(connect)
        return f"[{address}]" if ":" in address else address

    def provide_volumes(self, replicas: int) -> None:
        """Does the work of a storage class. The kubelet applies `fsGroup` to volumes of the type `local`."""
        pods = [*range(1, replicas + 1), "observers-101", "observers-102"]
        for claim in "quorate-backups", *(f"data-quorate-{pod}" for pod in pods):
            if not (self.directory / claim).exists():
                self.provide_volume(claim, {"claimRef": {"namespace": self.namespace, "name": claim}})

    def provide_volume(self, claim: str, binding: Manifest) -> None:
        (self.directory / claim).mkdir()
        node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}]}
        spec = binding | {
            "local": {"path": str(self.directory / claim)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [node]}},
            "capacity": {"storage": "20Gi"},
            "accessModes": ["ReadWriteOnce"],
        }
        self.cluster.call("POST", "persistentvolumes", {"metadata": {"generateName": "volume-"}, "spec": spec})

    def apply(self, values: dict, replicas: int, chart: Path = REPOSITORY / CHART, options: Sequence[str] = ()) -> None:
        """Chooses `insecure` unless the values have TLS. The chart of the release has no such value."""
        if "tls" not in values and chart == REPOSITORY / CHART:
            values = values | {"insecure": True}
        self.provide_volumes(replicas)
        file = self.directory / "values.json"
        file.write_text(json.dumps(ONE_NODE | values | {"replicas": replicas}).replace("NAMESPACE", self.namespace))
        self.run("helm", "upgrade", "--install", "quorate", chart, "--values", file, *options)

    def install(self, values: dict, replicas: int, chart: Path = REPOSITORY / CHART) -> None:
        self.apply(values, replicas, chart)
        self.wait_for(replicas)

    def scale(self, replicas: int) -> None:
        self.run("kubectl", "scale", "statefulset/quorate", f"--replicas={replicas}")

    def wait_for(self, replicas: int) -> None:
        """Waits until there are exactly this many pods, and all of them are up to date, are ready and vote."""

        def readiness() -> list[bool]:
            pods = self.call("GET", "pods?labelSelector=app.kubernetes.io/name=quorate")["items"]
            return [is_ready(pod) for pod in pods]

        self.run("kubectl", "rollout", "status", "statefulset/quorate", "--timeout=4m")
        wait_until(lambda: readiness() == [True] * replicas)
        if replicas:
            wait_until(lambda: self.ids("participant") == list(range(1, replicas + 1)))

    @contextmanager
    def broken(self, pod: int) -> Iterator[None]:
        """Keeps a server from starting meanwhile: it may not read its data."""
        data = self.directory / f"data-quorate-{pod}/quorate"
        mode = data.stat().st_mode
        data.chmod(0)
        self.run("kubectl", "delete", f"pod/quorate-{pod}")
        yield
        data.chmod(mode)

    def job(self, name: str, *command: str) -> str:
        """Runs the job for backups, or as in docs/operating/backup.md another command in its pod. Returns the log."""
        job = json.loads(
            self.run("kubectl", "create", "job", name, "--from=cronjob/quorate-backup", "--dry-run=client", "-ojson")
        )
        container = job["spec"]["template"]["spec"]["containers"][0]
        if command:
            container["args"] = command
            job["spec"]["template"]["spec"]["serviceAccountName"] = "quorate"
        job["spec"]["backoffLimit"] = 0
        run("kubectl", f"--namespace={self.namespace}", "create", "--filename=-", stdin=json.dumps(job))

        def phases() -> set[str]:
            return {pod["status"]["phase"] for pod in self.call("GET", f"pods?labelSelector=job-name={name}")["items"]}

        wait_until(lambda: phases() & {"Succeeded", "Failed"})
        log = self.run("kubectl", "logs", f"job/{name}")
        assert phases() == {"Succeeded"}, log
        return log

    @contextmanager
    def writing(self, *, through_service: bool = False) -> Iterator[None]:
        """Writes meanwhile. All pods must have all acknowledged writes at the end, and writes may not pause for long.

        No write through the first pod may fail. One through the service may, because its server can be stopping.
        """
        written = []
        times = [time.monotonic()]
        has_ended = threading.Event()
        create = ["create", "--sequential", "/write-"]
        server = f"--server={self.address()}:7181" if through_service else ""

        def write() -> None:
            while not has_ended.wait(0.3):
                with suppress(*[AssertionError] * through_service):
                    path = run(PROGRAM, server, "--timeout=3s", *create) if through_service else self.quorate(*create)
                    written.append(path.strip("/\n"))
                    times.append(time.monotonic())
            times.append(time.monotonic())

        with ThreadPoolExecutor() as threads:
            writer = threads.submit(write)
            try:
                yield
            finally:
                has_ended.set()
            writer.result()
        assert len(written) == len(set(written)) > 0
        assert max(later - earlier for earlier, later in itertools.pairwise(times)) < PAUSE_MAX_SECONDS
        for pod in self.ids("participant"):
            assert set(written) <= set(self.quorate("ls", "/", pod=pod).split())

    def remove(self) -> None:
        with suppress(AssertionError):
            print(self.run("kubectl", "get", "pods,events"))
            print(self.run("kubectl", "logs", "--selector=app.kubernetes.io/name=quorate", "--prefix", "--tail=40"))
        self.run("kubectl", "delete", "statefulsets,cronjobs,jobs", "--all", "--cascade=orphan")
        self.run("kubectl", "delete", "pods", "--all", "--grace-period=1")
        self.cluster.call("DELETE", f"namespaces/{self.namespace}")


@pytest.fixture(scope="session")
def released(docker: None) -> Path:
    """The chart of the last release, whose image is built here."""
    checkout = REPOSITORY / "tests/released/checkout"
    sources, program = (Path(run(checkout, kind).strip()) for kind in ("source", "program"))
    build_image(RELEASED_IMAGE, sources, program)
    return sources / CHART


@pytest.fixture(scope="module")
def cluster(
    request: pytest.FixtureRequest, image_tag: str, released: Path, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Cluster]:
    """A cluster with IPv4, or with the version of IP that is its parameter."""
    controllers = Path("/sys/fs/cgroup/cgroup.controllers")
    if controllers.exists() and not {"cpu", "cpuset", "memory", "pids"} <= set(controllers.read_text().split()):
        pytest.skip("not tried: the cgroup of the tests does not pass on the controllers that a kubelet needs")
    cluster = Cluster(tmp_path_factory.mktemp("kubernetes") / "cluster", getattr(request, "param", 4))
    try:
        cluster.set_up([image_tag, RELEASED_IMAGE])
        yield cluster
    finally:
        cluster.stop()


@pytest.fixture
def ensemble(cluster: Cluster, tmp_path: Path) -> Iterator[Ensemble]:
    ensemble = Ensemble(cluster, tmp_path)
    yield ensemble
    ensemble.remove()


def test_release_is_upgraded_in_place_and_rolled_back(ensemble: Ensemble, released: Path) -> None:
    ensemble.install({"backups": ON}, 3, released)
    ensemble.quorate("create", "/before")
    ensemble.job("before")
    with ensemble.writing(through_service=True):
        upgrade = ["upgrade", "quorate", REPOSITORY / CHART, "--reuse-values"]
        with pytest.raises(AssertionError, match="needs insecure=true"):
            ensemble.run("helm", *upgrade)
        ensemble.run("helm", *upgrade, "--set=insecure=true")
        ensemble.wait_for(3)
        ensemble.job("after")
        assert ensemble.pod(1)["spec"]["containers"][0]["image"] != RELEASED_IMAGE
        ensemble.run("helm", "rollback", "quorate")
        ensemble.wait_for(3)
    ensemble.quorate("stat", "/before")


@pytest.mark.parametrize("security", ["tls", "tokens"])
def test_release_with_acls_is_upgraded_and_stays_operable(ensemble: Ensemble, released: Path, security: str) -> None:
    values = VALUES[security] | {"backups": ON}
    ensemble.install(values, 3, released)
    ensemble.quorate("create", "/private")
    ensemble.restrict("/private")
    ensemble.run("helm", "upgrade", "quorate", REPOSITORY / CHART, "--reuse-values")
    # The job has the chart's own limit of attempts: running servers get the grant for its account after a minute.
    ensemble.run("kubectl", "create", "job", "during", "--from=cronjob/quorate-backup")
    ensemble.wait_for(3)
    ensemble.run("kubectl", "wait", "--for=condition=complete", "job/during", "--timeout=200s")
    # The servers keep running, so this upgrade has to keep their password.
    ensemble.install(values, 4)
    ensemble.job("after")
    backup = max((ensemble.directory / "quorate-backups").iterdir())
    assert "restored" in ensemble.job("restore", "quorate", "restore", f"/backups/{backup.name}", "--yes")


def test_members_change_with_acls_and_without_a_shared_password(ensemble: Ensemble) -> None:
    ensemble.install(VALUES["tls"], 1)
    ensemble.restrict("/")
    with pytest.raises(AssertionError, match=r"operator\.password"):
        ensemble.quorate("backup", "/data/refused.qsnap")
    ensemble.quorate("backup", "/data/taken.qsnap", "--password-file=/data/quorate/operator.password")
    for replicas in 3, 2:
        ensemble.install(VALUES["tls"], replicas)


def test_own_password_takes_backups_despite_an_acl_on_the_root(ensemble: Ensemble) -> None:
    ensemble.call("POST", "secrets", {"metadata": {"name": "own"}, "stringData": {"operator.password": "me:secret"}})
    ensemble.install(VALUES["tls"] | {"backups": ON | {"passwordSecret": "own"}}, 3)
    ensemble.restrict("/")
    ensemble.job("backup")


def test_update_stops_no_server_that_the_quorum_needs(ensemble: Ensemble) -> None:
    ensemble.install({}, 3)
    changed = {"env": {"QUORATE_SNAPSHOT_RECORDS": 1000}}
    with ensemble.writing(through_service=True):
        with ensemble.broken(1):
            with pytest.raises(AssertionError, match="while quorate-1 is not ready"):
                ensemble.apply(changed, 3)
            # A change that restarts no pod passes.
            ensemble.apply({"service": {"annotations": {"team": "red"}}}, 3)
            # Without the check, as with kubectl, the pod waits. It does so for longer than without a leader.
            waiting = ensemble.pod(3)["metadata"]["uid"]
            ensemble.apply(changed | {"updateWithPodsDown": True}, 3)
            wait_until(lambda: "the quorum needs this server" in ensemble.run("kubectl", "logs", "quorate-3"))
            with pytest.raises(AssertionError, match="timed out"):
                ensemble.run("kubectl", "wait", "--for=delete", "pod/quorate-3", "--timeout=25s")
            assert ensemble.pod(3)["metadata"]["uid"] == waiting
        ensemble.run("kubectl", "delete", "pod/quorate-1")
        ensemble.wait_for(3)


def test_wrong_setting_stops_one_server_and_is_undone(ensemble: Ensemble) -> None:
    ensemble.install({}, 3)
    with ensemble.writing(through_service=True):
        for undo in lambda: ensemble.run("helm", "rollback", "quorate"), lambda: ensemble.apply({}, 3):
            ensemble.apply({"env": {"QUORATE_SNAPSHOT_RECORDS": "many"}}, 3)
            wait_until(
                lambda: any(each["restartCount"] for each in ensemble.pod(3)["status"].get("containerStatuses", []))
            )
            undo()
            ensemble.wait_for(3)


@pytest.mark.parametrize(("security", "steps"), [("plain", [5, 3, 5, 1, 3]), ("tls", [4, 3]), ("tokens", [4, 3])])
def test_pods_join_and_leave_while_clients_write(ensemble: Ensemble, security: str, steps: list[int]) -> None:
    ensemble.install(VALUES[security], 3)
    with ensemble.writing():
        # From the third step on, the new pods find the volumes of removed servers.
        for replicas in steps:
            # The leader is among the pods that leave.
            ensemble.quorate("transfer-leadership", str(ensemble.ids("participant")[-1]))
            ensemble.install(VALUES[security], replicas)


@pytest.mark.parametrize("security", ["plain", "tokens"])
def test_one_server_becomes_three(ensemble: Ensemble, security: str) -> None:
    ensemble.install(VALUES[security], 1)
    with ensemble.writing():
        ensemble.install(VALUES[security], 3)


@pytest.mark.parametrize("directory", ["base", "overlays/tls"])
def test_manifests_scale_with_kubectl(ensemble: Ensemble, directory: str) -> None:
    paths = "affinity", "containers/0/resources"
    one_node = json.dumps([{"op": "remove", "path": f"/spec/template/spec/{path}"} for path in paths])
    kustomization = {
        "resources": [os.path.relpath(REPOSITORY / "packaging/kubernetes" / directory, ensemble.directory)],
        "patches": [{"target": {"kind": "StatefulSet"}, "patch": one_node}],
    }
    (ensemble.directory / "kustomization.yaml").write_text(json.dumps(kustomization))
    ensemble.provide_volumes(4)
    ensemble.run("kubectl", "apply", "--kustomize", ensemble.directory)
    ensemble.wait_for(3)
    ensemble.scale(4)
    ensemble.wait_for(4)


@pytest.mark.parametrize("security", ["tokens", "plain"])
def test_observers_join_and_leave(ensemble: Ensemble, security: str) -> None:
    def scale(count: int) -> None:
        ensemble.install(VALUES[security] | {"observers": {"replicas": count, "resources": ONE_NODE["resources"]}}, 3)
        wait_until(lambda: ensemble.ids("observer") == list(range(101, 101 + count)))

    def wait_for_observer(number: int) -> None:
        path = ensemble.quorate("create", "--sequential", "/seen-").strip()
        wait_until(lambda: is_ready(ensemble.call("GET", f"pods/quorate-observers-{number}")))
        wait_until(lambda: ensemble.quorate("stat", path, pod=f"observers-{number}"))

    def voters() -> list[str]:
        return [ensemble.pod(number)["status"]["containerStatuses"][0]["containerID"] for number in (1, 2, 3)]

    scale(1)
    wait_for_observer(101)
    before = voters()
    # The third observer gets no volume, so it cannot remove itself later.
    scale(3)
    wait_for_observer(102)
    ensemble.quorate("ls", "/", "--server=quorate-observers:7181")
    version = ensemble.members()["version"]
    ensemble.run("kubectl", "delete", "pod/quorate-observers-102", "--grace-period=1")
    wait_for_observer(102)
    assert ensemble.members()["version"] == version
    ensemble.quorate("reconfig", "--add", "101=participant")
    wait_until(lambda: ensemble.ids("participant") == [1, 2, 3])
    for count in 1, 0, 1:
        scale(count)
    wait_for_observer(101)
    assert voters() == before


def test_helm_waits_with_wildcard_certificates_and_a_volume_that_needs_a_consumer(ensemble: Ensemble) -> None:
    domains = [f"{ensemble.namespace}.svc{ending}" for ending in (".cluster.local", "")]
    hosts = [f"*.{name}-servers.{domain}" for name in ("quorate", "quorate-observers") for domain in domains]
    for secret in "clients", "servers":
        ensemble.create_secret(secret, hosts)
    late = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "late"}}
    late |= {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
    run("kubectl", "create", "--filename=-", stdin=json.dumps(late))
    ensemble.provide_volume("quorate-backups", {"storageClassName": "late"})
    values = {
        "tls": ON | {"domain": domains[0], "secret": "clients", "peerSecret": "servers"},
        "tokens": ON,
        "backups": ON | {"storage": {"className": "late"}},
        "observers": {"replicas": 1, "resources": ONE_NODE["resources"]},
    }
    ensemble.apply(values, 3, options=["--wait", "--wait-for-jobs", "--timeout=3m"])
    values["tls"]["domain"] = domains[1]
    ensemble.install(values, 4)
    assert not ensemble.run("kubectl", "get", "jobs", "--output=name")
    wait_until(lambda: ensemble.quorate("members", pod="observers-101"))
    ensemble.job("backup")
    ensemble.install(values, 2)


def test_restarts_change_no_member(ensemble: Ensemble) -> None:
    ensemble.install({}, 3)
    version = ensemble.members()["version"]
    with ensemble.writing():
        ensemble.run("kubectl", "delete", "pod/quorate-3")
        ensemble.wait_for(3)
    ensemble.run("kubectl", "rollout", "restart", "statefulset/quorate")
    ensemble.wait_for(3)
    for replicas in 0, 3:
        ensemble.scale(replicas)
        ensemble.wait_for(replicas)
    assert ensemble.members()["version"] == version


def test_pod_that_cannot_start_gets_no_vote_and_dead_pod_is_removed(ensemble: Ensemble) -> None:
    ensemble.install({}, 3)
    # The fifth pod gets no volume.
    ensemble.provide_volumes(4)
    ensemble.scale(5)
    wait_until(lambda: ensemble.ids("participant") == [1, 2, 3, 4])
    assert ensemble.ids("observer") == [5]
    with ensemble.broken(4):
        ensemble.scale(3)
        ensemble.wait_for(3)
    assert ensemble.ids("observer") == []


def test_server_with_data_starts_without_the_api(ensemble: Ensemble) -> None:
    ensemble.install({}, 3)
    ensemble.run("kubectl", "delete", "rolebinding/quorate")
    ensemble.run("kubectl", "delete", "pod/quorate-3")
    ensemble.wait_for(3)


def test_member_at_another_address_is_left_alone(ensemble: Ensemble) -> None:
    ensemble.install({}, 1)
    ensemble.quorate("reconfig", "--add", "2=127.0.0.1:1:observer")
    ensemble.apply({}, 3)
    wait_until(lambda: ensemble.ids("participant") == [1, 3])
    assert ensemble.members()["members"][1]["addresses"]["peer"] == "127.0.0.1:1"


def test_own_list_of_members_is_left_alone(ensemble: Ensemble) -> None:
    members = f"1={SERVERS[0]}:7182,2={SERVERS[1]}:7182"
    ensemble.install({"env": {"QUORATE_MEMBER": members}}, 2)
    ensemble.scale(1)
    wait_until(lambda: len(ensemble.call("GET", "pods")["items"]) == 1)
    assert ensemble.ids("participant") == [1, 2]


def test_service_account_without_a_grant_may_not_read(ensemble: Ensemble) -> None:
    ensemble.install(VALUES["tokens"], 1)
    token = ensemble.run("kubectl", "create", "token", "default", "--audience=quorate")
    (ensemble.directory / "data-quorate-1/token").write_text(token)
    with pytest.raises(AssertionError, match="znode:read"):
        ensemble.quorate("ls", "/", "--token-file=/data/token")


@pytest.mark.parametrize("security", VALUES)
def test_jobs_back_up_and_restore(ensemble: Ensemble, security: str) -> None:
    values = VALUES[security] | {"backups": ON | {"keep": 1}}
    if "tokens" in values:
        # Backups need no grant of the user.
        values |= {"tokens": ON}
    ensemble.install(values, 1)
    backups = []
    for job in "first", "second":
        ensemble.job(job)
        backups += (ensemble.directory / "quorate-backups").iterdir()
    assert len(backups) == len(set(backups)) == 2
    assert "restored" in ensemble.job("restore", "quorate", "restore", f"/backups/{backups[-1].name}", "--yes")


def test_backup_under_writes_is_restored_only_into_its_own_release(ensemble: Ensemble, tmp_path: Path) -> None:
    ensemble.install({"backups": ON}, 3)
    ensemble.quorate("create", "/color", "red")
    with ensemble.writing():
        ensemble.job("backup")
    [backup] = (ensemble.directory / "quorate-backups").iterdir()
    ensemble.quorate("set", "/color", "blue")
    ensemble.job("restore", "quorate", "restore", f"/backups/{backup.name}", "--yes")
    assert ensemble.quorate("get", "/color") == "red"

    (tmp_path / "other").mkdir()
    other = Ensemble(ensemble.cluster, tmp_path / "other")
    try:
        other.install({}, 1)
        restore = [PROGRAM, f"--server={other.address()}:7181", "restore", backup, "--yes"]
        with pytest.raises(AssertionError, match="backup_label"):
            run(*restore)
        run(*restore, "--force-cluster")
        assert other.quorate("get", "/color") == "red"
    finally:
        other.remove()


def test_platform_chooses_the_user_and_many_clients_have_one_address(ensemble: Ensemble) -> None:
    # OpenShift adds these fields to each pod.
    assigned = {"runAsUser": 1000650000, "fsGroup": 1000650000}
    ensemble.install({"userFromPlatform": True, "podSecurityContext": assigned, "backups": ON}, 1)
    ensemble.job("backup")
    clients = [KazooClient(f"{ensemble.address()}:2181") for _ in range(100)]
    try:
        for client in clients:
            client.start()
    finally:
        for client in clients:
            client.stop()


@pytest.mark.parametrize("cluster", [6], indirect=True)
def test_pods_with_ipv6_only(ensemble: Ensemble) -> None:
    ensemble.install({"backups": ON}, 3)
    assert [":" in address["ip"] for address in ensemble.pod(1)["status"]["podIPs"]] == [True]
    with ensemble.writing(through_service=True):
        ensemble.install({"backups": ON}, 4)
        ensemble.job("backup")
