"""The chart without a cluster: its manifests are valid, fit together, and equal those for kustomize."""

import base64
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import kubernetes_validate
import pytest
import yaml

HELM = Path(__file__).parent
CHART = HELM / "quorate"
MANIFESTS = HELM.parent / "kubernetes"

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"

ON = {"enabled": True}
INSECURE = {"insecure": True}
OBSERVERS = {"observers": {"replicas": 2, "env": {"QUORATE_SUBSCRIBERS_MAX": 50_000}}}
BALANCER = {"type": "LoadBalancer"}
PUBLISHED = {"service": BALANCER, "observers": {"replicas": 1, "service": BALANCER}}
VALUES = {
    "default": {},
    "backups": {"replicas": 1, "separateNodes": False, "backups": ON},
    "tls": {"tls": ON, "backups": ON, "monitoring": ON | {"alerts": False}},
    "all": {
        "replicas": 5,
        "image": {"pullSecrets": ["registry"]},
        "storage": {"size": "1Gi", "className": "fast"},
        "tls": ON | {"secret": "clients", "peerSecret": "servers"},
        "tokens": ON | {"authFile": 'anonymous = ["cluster:read"]\n'},
        "monitoring": ON | {"labels": {"release": "prometheus"}},
        "backups": ON | {"keep": 3, "storage": {"className": "cheap"}},
        "env": {"QUORATE_FOLLOW_ZOOKEEPER": "a:2888,b:2888"},
        "secrets": ["zookeeper.example"],
    },
    "platform": {
        "backups": ON | {"podLabels": {"mesh": "off"}, "podAnnotations": {"mesh": "off"}, "passwordSecret": "own"},
        "image": {"pullPolicy": "Always"},
        "terminationGracePeriodSeconds": 2_000_000,
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "dedicated", "operator": "Exists"}],
        "priorityClassName": "high",
        "affinity": {"podAntiAffinity": {REQUIRED: [{"topologyKey": "rack", "labelSelector": {}}]}},
        "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}],
        "userFromPlatform": True,
        "podSecurityContext": {"supplementalGroups": [7]},
        "securityContext": {"readOnlyRootFilesystem": False},
        "commonLabels": {"team": "red"},
        "podLabels": {"tier": "data", "app.kubernetes.io/name": "ignored"},
        "podAnnotations": {"mesh": "on"},
        "envFrom": [{"secretRef": {"name": "settings"}}],
        "initContainers": [{"name": "first", "image": "first"}],
        "extraContainers": [{"name": "beside", "image": "beside"}],
        "extraVolumes": [{"name": "more", "emptyDir": {}}],
        "extraVolumeMounts": [{"name": "more", "mountPath": "/more"}],
        "service": {"type": "LoadBalancer", "annotations": {"internal": "true"}},
        "serviceAccount": {"annotations": {"role": "servers"}},
        "networkPolicy": {"clients": [{"namespaceSelector": {"matchLabels": {"team": "red"}}}]},
    },
}


def helm(values, *arguments, chart=CHART):
    command = ["helm", *arguments, chart, "--values", "-"]
    return subprocess.run(command, input=json.dumps(values), capture_output=True, text=True, check=False)


def by_name(text):
    """Returns the manifests by `KIND/NAME`."""
    return {f"{manifest['kind']}/{manifest['metadata']['name']}": manifest for manifest in yaml.safe_load_all(text)}


def render(values, release="quorate", chart=CHART):
    """Chooses `insecure` unless the values turn on TLS."""
    has_tls = values.get("tls", {}).get("enabled")
    return render_exactly(values if has_tls else values | INSECURE, release, chart)


def render_exactly(values, release="quorate", chart=CHART):
    result = helm(values, "template", release, chart=chart)
    assert result.returncode == 0, result.stderr
    return by_name(result.stdout)


def server_pod(manifests):
    return manifests["StatefulSet/quorate"]["spec"]["template"]


def backup_pod(manifests):
    return manifests["CronJob/quorate-backup"]["spec"]["jobTemplate"]["spec"]["template"]


def secret_at(pod, path):
    """Returns the source of the secret that is mounted as this directory."""
    [name] = [mount["name"] for mount in pod["spec"]["containers"][0]["volumeMounts"] if mount["mountPath"] == path]
    [volume] = [volume for volume in pod["spec"]["volumes"] if volume["name"] == name]
    return volume["secret"]


def variables_of(pod):
    return {variable["name"]: variable.get("value") for variable in pod["spec"]["containers"][0]["env"]}


def run_membership(commands, variables):
    """Runs commands after the definitions of the script, and returns the words that they print."""
    definitions = (CHART / "files/membership").read_text().rsplit("\ncase ", 1)[0]
    env = {"PATH": os.environ["PATH"]} | variables
    return subprocess.check_output(["bash", "-c", f"{definitions}\n{commands}"], env=env, text=True).split()


@pytest.fixture(scope="module", params=VALUES)
def manifests(request):
    return render(VALUES[request.param])


def test_helm_accepts_the_chart():
    result = helm(VALUES["all"], "lint", "--strict")
    assert result.returncode == 0, result.stdout


@pytest.mark.parametrize("version", ["1.28", "1.37"])
def test_manifests_are_valid(manifests, version):
    for manifest in manifests.values():
        # Kubernetes has no schemas for the resources of the Prometheus Operator.
        if not manifest["apiVersion"].startswith("monitoring."):
            kubernetes_validate.validate(manifest, version, strict=True)


def test_selectors_and_ports_match(manifests):
    pod = server_pod(manifests)
    policy = manifests["NetworkPolicy/quorate"]["spec"]
    services = [manifests[f"Service/{name}"]["spec"] for name in ("quorate", "quorate-servers")]
    selectors = [service["selector"] for service in services] + [policy["podSelector"]["matchLabels"]]
    kinds = ("StatefulSet", "PodDisruptionBudget", "PodMonitor")
    selectors += [each["spec"]["selector"]["matchLabels"] for each in manifests.values() if each["kind"] in kinds]
    assert all(selector == selectors[0] for selector in selectors)
    assert selectors[0].items() <= pod["metadata"]["labels"].items()
    ports = {port["name"]: port["containerPort"] for port in pod["spec"]["containers"][0]["ports"]}
    assert {port["port"] for rule in policy["ingress"] for port in rule["ports"]} == set(ports)
    assert all(ports[port["name"]] == port["port"] for service in services for port in service["ports"])


def test_pod_of_backups_is_a_client_and_no_server():
    manifests = render(VALUES["all"])
    job = manifests["CronJob/quorate-backup"]["spec"]["jobTemplate"]["spec"]
    labels = job["template"]["metadata"]["labels"].items()
    [clients] = manifests["NetworkPolicy/quorate"]["spec"]["ingress"][1]["from"]
    assert clients["podSelector"]["matchLabels"].items() <= labels
    assert not manifests["Service/quorate"]["spec"]["selector"].items() <= labels


def test_job_uses_the_claim_at_the_installation_and_deletes_no_backup():
    def job(values):
        [found] = [each for each in render({"backups": ON} | values).values() if each["kind"] == "Job"]
        return found

    first = job({})
    pod = first["spec"]["template"]["spec"]
    assert pod["volumes"][0]["persistentVolumeClaim"] == {"claimName": "quorate-backups"}
    assert "backup" not in pod["containers"][0]["args"]
    # Kubernetes refuses to change the pod of a job.
    assert job({"image": {"tag": "next"}})["metadata"]["name"] != first["metadata"]["name"]
    assert job({"replicas": 5}) == first


@pytest.mark.parametrize("obsolete", [{}, {"ownAccount": False}, {"ownAccount": True}])
def test_backups_have_their_own_account(obsolete):
    manifests = render({"tls": ON, "tokens": ON, "backups": ON | obsolete})
    account = backup_pod(manifests)["spec"]["serviceAccountName"]
    assert f"ServiceAccount/{account}" in manifests
    assert account != server_pod(manifests)["spec"]["serviceAccountName"]
    assert f':default:{account}"\nscopes = ["cluster:backup"]' in manifests["ConfigMap/quorate"]["data"]["auth.toml"]


def test_job_with_a_token_gets_no_key_of_the_servers():
    manifests = render(VALUES["all"])
    assert secret_at(backup_pod(manifests), "/tls")["items"] == [{"key": "ca.crt", "path": "ca.crt"}]
    assert "items" not in secret_at(server_pod(manifests), "/tls")
    assert "items" not in secret_at(backup_pod(render(VALUES["tls"])), "/tls")


@pytest.mark.parametrize("own", ["", "own"])
def test_servers_and_backups_share_a_password(own):
    manifests = render({"tls": ON} | OBSERVERS | {"backups": ON | {"passwordSecret": own}})
    assert ("Secret/quorate-operator" in manifests) == (not own)
    for pod, variable in (
        (server_pod(manifests), "SHARED_PASSWORD_FILE"),
        (manifests["StatefulSet/quorate-observers"]["spec"]["template"], "SHARED_PASSWORD_FILE"),
        (backup_pod(manifests), "QUORATE_PASSWORD_FILE"),
    ):
        file = Path(variables_of(pod)[variable])
        secret = secret_at(pod, str(file.parent))
        assert secret["secretName"] == (own or "quorate-operator")
        assert secret["items"] == [{"key": "operator.password", "path": file.name}]


def test_password_is_random_and_changes_no_pod():
    one, other = (render(VALUES["tls"]) for _ in range(2))
    assert {key for key in one if one[key] != other[key]} == {"Secret/quorate-operator"}
    line = base64.b64decode(one["Secret/quorate-operator"]["data"]["operator.password"]).decode()
    assert re.fullmatch(r"operator:[A-Za-z0-9]{32}\n", line)


@pytest.mark.parametrize("values", [INSECURE | {"backups": ON}, {"tls": ON}, VALUES["all"]])
def test_only_backups_with_tls_and_without_tokens_get_a_shared_password(values):
    manifests = render(values)
    manifests.pop("ConfigMap/quorate")
    assert "operator.password" not in str(manifests)


def test_script_installs_the_shared_password_before_the_server_starts(tmp_path):
    shared, installed = tmp_path / "shared", tmp_path / "data/operator.password"
    variables = {"QUORATE_DATA_DIR": installed.parent, "SHARED_PASSWORD_FILE": shared, "QUORATE_MEMBER": "1=a:7182"}
    output = run_membership("start echo started 2>&1", variables)
    assert "cannot write" in " ".join(output)
    assert output[-1] == "started"
    for password in "operator:first", "operator:second":
        shared.write_text(password)
        assert run_membership(f"start cat {installed}", variables) == [password]
        assert installed.stat().st_mode & 0o777 == 0o600
    before = installed.stat().st_mtime_ns
    run_membership("start true", variables)
    assert installed.stat().st_mtime_ns == before


def test_script_changes_members_with_the_password_unless_it_has_other_credentials(tmp_path):
    stubs = """
        read_members() { version=7; }
        ask_for_replicas() { echo 1; }
        quorate() { echo "$@" >&3; }
    """

    def options(variables):
        variables |= {"HOSTNAME": "quorate-1", "QUORATE_DATA_DIR": tmp_path}
        words = run_membership(f"{stubs}\nadjust_members 3>&1", variables)
        return words[1 : words.index("--if-version")]

    assert options({}) == []
    password = tmp_path / "operator.password"
    password.touch()
    assert options({}) == ["--password-file", str(password)]
    for variable in "QUORATE_TOKEN_FILE", "QUORATE_TOKEN", "QUORATE_PASSWORD_FILE":
        assert options({variable: "own"}) == []


def test_only_the_choice_of_insecure_trusts_the_network():
    assert variables_of(server_pod(render_exactly(INSECURE)))["QUORATE_INSECURE"] == "true"
    assert "QUORATE_INSECURE" not in variables_of(server_pod(render_exactly({"tls": ON})))


def test_compose_publishes_only_on_this_host():
    services = yaml.safe_load((HELM.parent / "image/compose.yaml").read_text())["services"]
    assert {port.split(":")[0] for service in services.values() for port in service["ports"]} == {"127.0.0.1"}


def test_image_has_the_version_of_the_program():
    version = subprocess.check_output([os.environ["QUORATE_BIN"], "--version"], text=True).split()[1]
    assert server_pod(render({}))["spec"]["containers"][0]["image"] == f"quorate:{version}"


def test_scaling_restarts_no_server():
    assert server_pod(render(VALUES["all"])) == server_pod(render(VALUES["all"] | {"replicas": 3}))


@pytest.mark.parametrize("values", ["default", "all", "platform"])
def test_observers_are_valid_and_leave_the_voters_alone(values):
    before, after = render(VALUES[values]), render(VALUES[values] | OBSERVERS)
    labels = after["StatefulSet/quorate-observers"]["spec"]["template"]["metadata"]["labels"]
    assert labels["app.kubernetes.io/name"] == "quorate-observers"
    assert {key for key in before if before[key] != after[key]} <= {"NetworkPolicy/quorate", "PodMonitor/quorate"}
    added = [after[key] for key in sorted(after.keys() - before.keys())]
    assert [manifest["kind"] for manifest in added] == ["PodDisruptionBudget", "Service", "Service", "StatefulSet"]
    for manifest in added:
        kubernetes_validate.validate(manifest, "1.28", strict=True)
        selector = manifest["spec"]["selector"]
        assert selector.get("matchLabels", selector) == {"app.kubernetes.io/name": "quorate-observers"}
        assert "type" not in manifest["spec"]


def test_policy_and_monitor_cover_observers():
    manifests = render(VALUES["all"] | OBSERVERS)
    both = {"key": "app.kubernetes.io/name", "operator": "In", "values": ["quorate", "quorate-observers"]}
    policy = manifests["NetworkPolicy/quorate"]["spec"]
    assert policy["podSelector"] == policy["ingress"][0]["from"][0]["podSelector"] == {"matchExpressions": [both]}
    assert manifests["PodMonitor/quorate"]["spec"]["selector"] == policy["podSelector"]


def test_observers_have_their_own_memory_and_variables():
    manifests = render({"env": {"QUORATE_SUBSCRIBERS_MAX": 5, "QUORATE_PING_MS": 70}} | OBSERVERS)
    [container] = manifests["StatefulSet/quorate-observers"]["spec"]["template"]["spec"]["containers"]
    variables = {variable["name"]: variable.get("value") for variable in container["env"]}
    assert (variables["QUORATE_SUBSCRIBERS_MAX"], variables["QUORATE_PING_MS"]) == ("50000", "70")
    assert container["resources"]["limits"] == {"memory": "2Gi"}


@pytest.mark.parametrize("name", ["x" * 42, "x" * 43, "x" * 32 + "-" + "x" * 19])
def test_script_and_chart_agree_on_the_name_of_the_observers(name):
    manifests = render({"fullnameOverride": name} | OBSERVERS)
    observers, first = run_membership("echo $observers_name $first_observer", {"HOSTNAME": f"{name}-1"})
    assert manifests[f"StatefulSet/{observers}"]["spec"]["ordinals"] == {"start": int(first)}


@pytest.mark.parametrize("domain", ["", "default", "default.svc", "default.svc.cluster.local"])
def test_pods_call_servers_by_names_in_the_domain_of_the_certificates(domain):
    manifests = render({"tls": ON | ({"domain": domain} if domain else {}), "backups": ON} | OBSERVERS)
    voter = f"quorate-1.quorate-servers.{domain}".rstrip(".")
    observer = f"quorate-observers-101.quorate-observers-servers.{domain or 'default.svc'}"
    for name, number, host in ("quorate", "1", voter), ("quorate-observers", "101", observer):
        variables = variables_of(manifests[f"StatefulSet/{name}"]["spec"]["template"])
        variables |= {
            "HOSTNAME": f"{name}-{number}",
            "QUORATE_SERVER_ID": number,
            "POD_NAMESPACE": "default",
            "POD_IP": "",
        }
        server = variables["QUORATE_SERVER"].replace("(", "{").replace(")", "}")
        called = run_membership(f"echo {server}; address_of 1; address_of_observer 101", variables)
        assert called == [f"https://{host}:7181", f"{voter}:7182", f"{observer}:7182"]
    backup = variables_of(backup_pod(manifests))
    assert backup.get("QUORATE_SERVER_NAME") == (voter if domain else None)


def test_script_recognizes_members_from_before_a_change_of_the_domain():
    endings = ["", ".shop", ".shop.svc", ".shop.svc.cluster.local", ".shop.svc.own", ".other.svc", ".shop.svc.remote"]
    hosts = {number: f"quorate-{number}.quorate-servers{ending}" for number, ending in enumerate(endings, 1)}
    hosts[101] = "quorate-observers-101.quorate-observers-servers.shop.svc"
    members = [{"server_id": key, "membership": "participant", "peer": f"{host}:7182"} for key, host in hosts.items()]
    reply = {"version": "1", "pending_version": None, "quorum": 5, "leader_id": 1, "members": members}
    command = f"quorate() {{ echo '{json.dumps(reply, separators=(',', ':'))}'; }}"
    variables = {
        "HOSTNAME": "quorate-1",
        "QUORATE_SERVER_ID": "1",
        "POD_NAMESPACE": "shop",
        "SERVERS_DOMAIN": "shop.svc.own",
    }
    found = run_membership(command + "; read_members; echo ${states[@]} ${!observers[@]}", variables)
    assert found == ["voter"] * 5 + ["foreign"] * 3 + ["101"]


def test_source_ranges_reach_their_own_service():
    voters, observers = (BALANCER | {"loadBalancerSourceRanges": [each]} for each in ("10.1.0.0/16", "fd00::/8"))
    manifests = render({"service": voters, "observers": {"replicas": 1, "service": observers}})
    for name, service in ("quorate", voters), ("quorate-observers", observers):
        assert service.items() <= manifests[f"Service/{name}"]["spec"].items()


@pytest.mark.parametrize(
    ("values", "services"),
    [
        ({"service": {"type": "ClusterIP"}, "observers": {"service": BALANCER}}, []),
        ({"service": {"type": "NodePort"}} | OBSERVERS, ["quorate"]),
        (PUBLISHED, ["quorate", "quorate-observers"]),
        (PUBLISHED | {"tls": ON}, []),
        (PUBLISHED | {"tls": ON, "env": {"QUORATE_INSECURE": True}}, ["quorate", "quorate-observers"]),
    ],
)
def test_notes_warn_of_published_services_without_authentication(values, services, tmp_path):
    # `helm template` prints no notes.
    shutil.copytree(CHART, tmp_path, dirs_exist_ok=True)
    notes = 'kind: Notes\nmetadata: {name: all}\ntext: {{ include "quorate/templates/NOTES.txt" . | toJson }}'
    (tmp_path / "templates/notes.yaml").write_text(notes)
    assert re.findall(r"WARNING: The service (\S+)", render(values, chart=tmp_path)["Notes/all"]["text"]) == services


def test_empty_maps_and_lists_may_be_null():
    """That is the value of a key below which there are only comments."""

    def with_nulls(value):
        if value in ({}, []):
            return None
        return {key: with_nulls(each) for key, each in value.items()} if isinstance(value, dict) else value

    values = yaml.safe_load((CHART / "values.yaml").read_text())
    values["observers"]["replicas"] = 1
    values["backups"] |= ON | {"passwordSecret": "own"}
    values["monitoring"] |= ON
    assert render(with_nulls(values)) == render(values)
    assert render(OBSERVERS | {"env": None}) == render(OBSERVERS)


def test_variables_of_the_user_replace_those_of_the_chart():
    env = {"QUORATE_INSECURE": False, "QUORATE_SNAPSHOT_RECORDS": 2_000_000}
    variables = server_pod(render({"env": env}))["spec"]["containers"][0]["env"]
    assert [variable["value"] for variable in variables if variable["name"] in env] == ["false", "2000000"]


def test_limit_of_connections_in_a_file_of_the_user_applies():
    limit = "QUORATE_ZOOKEEPER_CONNECTIONS_PER_ADDRESS"
    assert limit in str(server_pod(render({})))
    assert limit not in str(server_pod(render({"env": {"QUORATE_ZOOKEEPER_CONFIG": "/zookeeper/zoo.cfg"}})))


def test_alerts_are_those_of_the_repository_and_recognize_the_job():
    manifests = render({"monitoring": ON}, release="shop")
    rules = yaml.safe_load((HELM.parents[1] / "observability/rules.yaml").read_text())
    assert manifests["PrometheusRule/shop-quorate"]["spec"] == rules, "run packaging/helm/write-manifests"
    assert "PodMonitor/shop-quorate" in manifests
    assert {"StatefulSet/zk", "PodMonitor/zk-quorate"} <= render({"monitoring": ON, "fullnameOverride": "zk"}).keys()


def test_values_for_the_platform_reach_the_pods():
    values = VALUES["platform"]
    manifests = render(values)
    server = server_pod(manifests)
    backup = backup_pod(manifests)
    for pod in server["spec"], backup["spec"]:
        assert all(pod[field] == values[field] for field in ("nodeSelector", "tolerations", "priorityClassName"))
        assert set(pod["securityContext"]) == {
            "runAsNonRoot",
            "fsGroupChangePolicy",
            "seccompProfile",
            "supplementalGroups",
        }
        assert pod["containers"][0]["imagePullPolicy"] == "Always"
        security = pod["containers"][0]["securityContext"]
        assert (security["readOnlyRootFilesystem"], security["capabilities"]) == (False, {"drop": ["ALL"]})
    selector = manifests["StatefulSet/quorate"]["spec"]["selector"]
    labels = selector["matchLabels"] | {"team": "red", "tier": "data"}
    assert server["metadata"] == {"labels": labels, "annotations": {"mesh": "on"}}
    assert backup["metadata"]["labels"]["mesh"] == backup["metadata"]["annotations"]["mesh"] == "off"
    pod = server["spec"]
    assert [term["topologyKey"] for term in pod["affinity"]["podAntiAffinity"][REQUIRED]] == [
        "rack",
        "kubernetes.io/hostname",
    ]
    assert pod["topologySpreadConstraints"][0]["labelSelector"] == selector
    assert pod["terminationGracePeriodSeconds"] == 2_000_000
    assert [each["name"] for each in pod["initContainers"] + pod["containers"]] == ["first", "quorate", "beside"]
    assert pod["containers"][0]["envFrom"] == values["envFrom"]
    assert pod["volumes"][-1]["name"] == pod["containers"][0]["volumeMounts"][-1]["name"] == "more"


def test_values_for_the_platform_reach_the_other_resources():
    values = VALUES["platform"]
    manifests = render(values | {"monitoring": ON})
    assert all(manifest["metadata"]["labels"]["team"] == "red" for manifest in manifests.values())
    assert manifests["Service/quorate"]["spec"]["type"] == "LoadBalancer"
    assert manifests["Service/quorate"]["metadata"]["annotations"] == values["service"]["annotations"]
    assert manifests["ServiceAccount/quorate"]["metadata"]["annotations"] == values["serviceAccount"]["annotations"]
    assert manifests["NetworkPolicy/quorate"]["spec"]["ingress"][1]["from"][1:] == values["networkPolicy"]["clients"]
    assert "NetworkPolicy/quorate" not in render({"networkPolicy": {"enabled": False}})


def test_copy_of_the_chart_works_as_a_subchart(tmp_path):
    shutil.copytree(CHART, tmp_path / "charts/quorate", symlinks=True)
    dependency = {"name": "quorate", "version": "*", "condition": "quorate.enabled"}
    parent = {"apiVersion": "v2", "name": "shop", "version": "1.0.0", "dependencies": [dependency]}
    (tmp_path / "Chart.yaml").write_text(json.dumps(parent))
    values = {"monitoring": ON}
    assert render_exactly({"quorate": ON | INSECURE | values}, chart=tmp_path) == render(values)


@pytest.mark.parametrize("length", [37, 38, 44, 45, 53])
def test_long_names_fit_and_differ(length):
    one, other = (render(VALUES["all"], release="x" * (length - 1) + end) for end in "ab")
    assert not one.keys() & other.keys()
    for kind, name in (key.split("/") for key in one):
        assert len(name) <= (52 if kind in ("StatefulSet", "CronJob") else 63)
        assert "quorate" in name or kind in ("CronJob", "Job") or name.endswith("-backup")


@pytest.fixture(scope="module")
def released():
    """The chart of the previous release."""
    sources = subprocess.check_output([HELM.parents[1] / "tests/released/checkout", "source"], text=True)
    return Path(sources.strip()) / "packaging/helm/quorate"


@pytest.mark.parametrize(("release", "values"), [("quorate", VALUES["all"]), ("x" * 37, VALUES["all"]), ("x" * 44, {})])
def test_upgrade_keeps_names_and_immutable_fields(released, release, values):
    def lasting(manifests):
        [spec] = [manifest["spec"] for manifest in manifests.values() if manifest["kind"] == "StatefulSet"]
        pod = spec.pop("template")["spec"]
        claims = [each["spec"] for each in manifests.values() if each["kind"] == "PersistentVolumeClaim"]
        # By default, that release has no account for backups.
        names = {name for name in manifests if not re.fullmatch("Job/.*|ServiceAccount/.*-backup", name)}
        return names, spec, claims, pod["volumes"], pod["securityContext"]

    assert lasting(render(values, release)) == lasting(render_exactly(values, release, released))


def test_defaults_of_the_release_give_the_same(released, tmp_path):
    """`helm upgrade --reuse-values` uses them."""
    shutil.copytree(CHART, tmp_path, dirs_exist_ok=True)
    shutil.copy(released / "values.yaml", tmp_path)
    assert render(VALUES["all"], chart=tmp_path) == render(VALUES["all"])
    observers = {"observers": {"replicas": 2, "env": None}}
    assert render(observers, chart=tmp_path) == render(observers)
    assert server_pod(render(VALUES["tls"], chart=tmp_path)) == server_pod(render(VALUES["tls"]))
    assert "tls.enabled=true" in helm({}, "template", chart=tmp_path).stderr


def test_two_releases_share_no_resource():
    assert not render(VALUES["all"]).keys() & render(VALUES["all"], release="shop").keys()


@pytest.mark.parametrize(
    ("values", "error"),
    [
        ({}, "set tls.enabled=true, which needs certificates, or insecure=true"),
        (INSECURE | {"tls": ON}, "exclude each other"),
        ({"replica": 5}, "replica"),
        ({"backups": {"keep": 0}}, "keep"),
        ({"tokens": ON}, "needs tls.enabled"),
        (INSECURE | {"tokens": ON}, "needs tls.enabled"),
        ({"tls": ON | {"domain": "cluster.local"}}, "such as default.svc"),
        ({"observers": {"replicas": 156}}, "155"),
        (INSECURE | OBSERVERS | {"replicas": 101}, "at most 100"),
        (INSECURE | OBSERVERS | {"env": {"QUORATE_MEMBER": "1=a:7182"}}, "remove QUORATE_MEMBER"),
    ],
)
def test_wrong_values_are_refused(values, error):
    result = helm(values, "template")
    assert result.returncode != 0
    assert error in result.stderr


def test_manifests_for_kustomize_are_up_to_date(tmp_path):
    shutil.copytree(MANIFESTS, tmp_path, dirs_exist_ok=True)
    subprocess.run([HELM / "write-manifests", tmp_path], check=True, capture_output=True)
    difference = subprocess.run(["diff", "-ru", MANIFESTS, tmp_path], capture_output=True, text=True, check=False)
    assert difference.returncode == 0, f"run packaging/helm/write-manifests\n{difference.stdout}"


@pytest.mark.parametrize(
    ("directory", "values"),
    [("base", {}), ("overlays/single-node", {"separateNodes": False}), ("overlays/tls", {"tls": ON})],
)
def test_kustomize_and_helm_give_the_same(directory, values):
    assert by_name(subprocess.check_output(["kustomize", "build", MANIFESTS / directory])) == render(values)
