"""The container image, used as ZooKeeper's official image is."""

import re
import shutil
import subprocess
import sys
import uuid
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest
import yaml
from kazoo.client import KazooClient

from conftest import PROGRAM, REPOSITORY, build_image
from containers import Container, Image, run

IMAGE = REPOSITORY / "packaging/image"
ZOOKEEPER_DATA = REPOSITORY / "tests/processes/zookeeper/zookeeper_import/recorded/3.9.5/plain/version-2"


def start_services(image: Image, services: Mapping[str, Any], volumes: Path) -> list[Container]:
    """Starts the services of a compose file."""
    containers = []
    for name, service in services.items():
        paths = {volumes / source: target for source, target in (v.split(":") for v in service.get("volumes", []))}
        containers.append(image.start(name, service["environment"], volumes=paths))
    return containers


def connect(container: Container, port: int = 2181) -> KazooClient:
    container.wait_for(" serves")
    client = KazooClient(f"{container.address}:{port}")
    client.start(timeout=30)
    return client


def fetch(container: Container, url: str) -> str:
    return container.run("wget", "--quiet", "--output-document=-", url)


def test_linters_accept_the_image() -> None:
    hadolint = Path(sys.executable).with_name("hadolint")
    subprocess.run([hadolint, IMAGE / "Dockerfile"], check=True)
    subprocess.run(["shellcheck", *IMAGE.glob("*.sh")], check=True)


def test_docker_builds_the_image_too(docker: None) -> None:
    build_image("from-checkout", REPOSITORY, PROGRAM)
    assert run("docker", "run", "--rm", "from-checkout", "quorate", "--version") == run(PROGRAM, "--version")


def test_servers_of_the_compose_file_form_an_ensemble(image: Image, tmp_path: Path) -> None:
    services = yaml.safe_load((IMAGE / "compose.yaml").read_text())["services"]
    servers = start_services(image, services, tmp_path)
    for number, server in enumerate(servers):
        client = connect(server)
        client.create(f"/from-{number}")
        client.stop()
    modes = [server.run("zkServer.sh", "status").splitlines()[-1] for server in servers]
    assert sorted(modes) == ["Mode: follower", "Mode: follower", "Mode: leader"]
    assert "Mode: " in servers[0].run("sh", "-c", "echo srvr | nc localhost 2181")
    assert [server.stop() for server in servers] == [0, 0, 0]

    # `docker compose down` and `up`: new containers with the same volumes.
    for server in start_services(image, services, tmp_path):
        client = connect(server)
        client.sync("/")
        assert {"from-0", "from-1", "from-2"} <= set(client.get_children("/"))
        client.stop()


def test_servers_that_name_themselves_0_0_0_0_form_an_ensemble(image: Image, tmp_path: Path) -> None:
    """Such compose files are for ZooKeeper 3.4. Their server lines have no client port."""
    services = {}
    for own in 1, 2, 3:
        hosts = ["0.0.0.0" if number == own else f"old{number}" for number in (1, 2, 3)]
        lines = [f"server.{number}={host}:2888:3888" for number, host in enumerate(hosts, 1)]
        services[f"old{own}"] = {"environment": {"ZOO_MY_ID": own, "ZOO_SERVERS": " ".join(lines)}}
    servers = start_services(image, services, tmp_path)
    writer, reader = connect(servers[0]), connect(servers[2])
    writer.create("/color", b"red")
    reader.sync("/")
    assert reader.get("/color")[0] == b"red"
    writer.stop()
    reader.stop()


def test_variables_of_the_official_image_are_used(image: Image) -> None:
    variables = {
        "ZOO_TICK_TIME": 3000,
        "ZOO_MAX_CLIENT_CNXNS": 0,
        "ZOO_4LW_COMMANDS_WHITELIST": "*",
        "ZOO_CFG_EXTRA": "clientPort=2182 maxSessionTimeout=90000",
    }
    # An id without a name, as `docker run --user 5000` and OpenShift assign it.
    server = image.start("one", variables, options=["--user=5000"])
    server.wait_for(" serves")
    assert server.run("sh", "-c", "echo ruok | nc localhost 2182") == "imok"
    assert "maxSessionTimeout=90000" in server.run("sh", "-c", "echo conf | nc localhost 2182")
    assert server.run("cat", "/conf/zoo.cfg").splitlines() == [
        "dataDir=/data",
        "dataLogDir=/datalog",
        "clientPort=2181",
        "tickTime=3000",
        "maxClientCnxns=0",
        "4lw.commands.whitelist=*",
        "clientPort=2182",
        "maxSessionTimeout=90000",
    ]


@pytest.mark.parametrize("command", ["zkServer.sh start-foreground", "quorate serve"])
@pytest.mark.parametrize(
    ("options", "user"),
    [
        ("--read-only", 1000),
        ("--user=54321:54321", 54321),
        ("--cap-drop=ALL", 0),
        ("--read-only --user=54321:54321 --cap-drop=ALL --security-opt=no-new-privileges", 54321),
    ],
)
def test_restricted_container_keeps_its_data(image: Image, command: str, options: str, user: int) -> None:
    variables = {"QUORATE_INSECURE": "true", "QUORATE_ZOOKEEPER": "0.0.0.0:2181"} if "serve" in command.split() else {}
    volumes = [f"--volume={uuid.uuid4().hex}:{target}" for target in ("/data", "/datalog")]
    for start in "first", "second":
        server = image.start("restricted", variables, command.split(), options=[*options.split(), *volumes])
        client = connect(server)
        client.create(f"/{start}")
        assert client.exists("/first")
        client.stop()
        assert f"Uid:\t{user}\t" in server.run("cat", "/proc/1/status")
        assert variables or "Mode: standalone" in server.run("zkServer.sh", "status")
        assert not re.search("denied|not permitted|Read-only", server.output)
        assert server.stop() == 0


def test_read_only_container_uses_changed_variables(image: Image, tmp_path: Path) -> None:
    volumes = {tmp_path / "data": "/data", tmp_path / "datalog": "/datalog"}
    for port in 2182, 2183:
        server = image.start("changed", {"ZOO_PORT": port}, volumes=volumes, options=["--read-only"])
        connect(server, port).stop()


def test_volume_of_another_user_stops_servers_and_no_clients(image: Image, tmp_path: Path) -> None:
    settings = {"volumes": {tmp_path: "/data"}, "options": ["--user=54321:54321"]}
    server = image.start("foreign", **settings)
    assert server.wait() == 1
    assert "user 54321 cannot write to /data" in server.output
    assert image.start("client", command=["true"], **settings).wait() == 0


def test_variables_of_a_kubernetes_service_are_ignored(image: Image) -> None:
    variables = {}
    for service in "ZOO", "QUORATE", "QUORATE_HTTP":
        variables[f"{service}_SERVICE_HOST"] = "192.0.2.7"
        variables[f"{service}_SERVICE_PORT"] = "2181"
        variables[f"{service}_PORT"] = variables[f"{service}_PORT_2181_TCP"] = "tcp://192.0.2.7:2181"
    server = image.start("beside", variables)
    connect(server).stop()
    assert server.run("tail", "--lines=2", "/conf/zoo.cfg") == "clientPort=2181\ntickTime=2000\n"


def test_variables_of_older_tutorials_are_used(image: Image) -> None:
    variables = {
        "SERVER_ID": 3,
        "ADDITIONAL_ZOOKEEPER_1": "server.3=third:2888:3888",
        "ADDITIONAL_ZOOKEEPER_2": "clientPort=2183",
    }
    server = image.start("third", variables)
    client = connect(server, 2183)
    client.create("/color")
    client.stop()
    assert server.run("cat", "/data/myid") == "3\n"
    assert server.run("tail", "--lines=2", "/conf/zoo.cfg") == "server.3=third:2888:3888\nclientPort=2183\n"


def test_mounted_files_are_used(image: Image, tmp_path: Path) -> None:
    configuration, scripts, data = tmp_path / "conf", tmp_path / "scripts", tmp_path / "data"
    for directory in configuration, scripts, data:
        directory.mkdir()
    text = "dataDir=/data\nclientPort=2185\n"
    (configuration / "zoo.cfg").write_text(text)
    (data / "myid").write_text("7\n")
    (scripts / "1.envsh").write_text("export COLOR=red\n")
    # A script that reads its standard input does not prevent the next one.
    (scripts / "1.sh").write_text("#!/bin/sh\ncat > /dev/null\n")
    (scripts / "2.sh").write_text('#!/bin/sh\necho "the color is $COLOR"\n')
    for script in scripts.iterdir():
        script.chmod(0o755)
    volumes = {configuration: "/conf", data: "/data", scripts: "/docker-entrypoint.d"}
    server = image.start("mounted", {"ZOO_MY_ID": 1}, volumes=volumes)
    connect(server, 2185).stop()
    assert "the color is red" in server.output
    assert (configuration / "zoo.cfg").read_text() == text
    assert (data / "myid").read_text() == "7\n"


def test_http_and_grpc_are_open_to_other_hosts_only_if_insecure(image: Image) -> None:
    closed = image.start("closed")
    opened = image.start("opened", {"QUORATE_INSECURE": "true"})
    for server in closed, opened:
        server.wait_for(" serves")
    assert "loopback only" in closed.output
    assert "loopback only" not in opened.output
    client = image.start("client", command=["sleep", "60"])
    assert "ruok" in fetch(client, f"http://{opened.address}:8080/commands/ruok")
    client.run("quorate", "--server", f"{opened.address}:7181", "create", "/color", "red")
    with pytest.raises(AssertionError, match="failed"):
        fetch(client, f"http://{closed.address}:8080/commands/ruok")


def test_server_without_zoo_cfg_keeps_its_data(image: Image, tmp_path: Path) -> None:
    variables = {"QUORATE_INSECURE": "true", "QUORATE_ZOOKEEPER": "0.0.0.0:2181"}
    for start in "first", "second":
        server = image.start("native", variables, ["quorate", "serve"], volumes={tmp_path / "data": "/data"})
        client = connect(server)
        client.create(f"/{start}")
        children = client.get_children("/")
        client.stop()
        assert server.stop() == 0
    assert {"first", "second"} <= set(children)


def test_data_in_volumes_of_zookeeper_is_imported(image: Image, tmp_path: Path) -> None:
    data, log = tmp_path / "data", tmp_path / "datalog"
    shutil.copytree(ZOOKEEPER_DATA, data / "version-2", ignore=shutil.ignore_patterns("log.*"))
    shutil.copytree(ZOOKEEPER_DATA, log / "version-2", ignore=shutil.ignore_patterns("snapshot.*"))
    volumes = {data: "/data", log: "/datalog"}
    server = image.start("moving", volumes=volumes)
    # Exit status 78 is for an invalid configuration. The error message contains the command that imports the data.
    assert server.wait() == 78
    command = server.output.split("import it: `")[1].split("`")[0].split()
    assert image.start("moving", command=command, volumes=volumes).wait() == 0
    client = connect(image.start("moving", volumes=volumes))
    assert len(client.get_children("/")) > 1
    client.stop()


def test_command_line_of_zookeeper_reaches_another_container(image: Image) -> None:
    server = image.start("server")
    connect(server).stop()
    client = image.start("client", command=["sleep", "60"])
    client.run("bin/zkCli.sh", "-server", server.address, "create", "/color")
    assert "[color, zookeeper]" in client.run("bin/zkCli.sh", "-server", server.address, "ls", "/")
