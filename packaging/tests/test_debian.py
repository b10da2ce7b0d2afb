"""The Debian package, installed with apt-get on a host without other packages."""

import configparser
import socket
import subprocess
from collections.abc import Mapping
from pathlib import Path
from string import Template

import pytest

from conftest import PACKAGES, REPOSITORY
from containers import Container, Image, run

UNITS = "/usr/lib/systemd/system"

# What systemd does for the settings User, StateDirectory, NoNewPrivileges and CapabilityBoundingSet.
SERVICE = """
chown quorate:quorate "$0"
exec setpriv --reuid quorate --regid quorate --init-groups --no-new-privs --bounding-set=-all --inh-caps=-all "$@"
"""


def read_service(debian: Image, name: str) -> tuple[dict[str, str], list[str]]:
    """Returns the variables of a service, and a command line that runs it as its unit describes it."""
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.optionxform = str  # type: ignore[assignment,method-assign]
    unit.read_string(run("docker", "run", "--rm", debian.tag, "cat", f"{UNITS}/{name}.service"))
    service = unit["Service"]
    assert (service["User"], service["StateDirectory"]) == ("quorate", name)
    variables = dict(assignment.split("=", 1) for assignment in service["Environment"].split())
    command = Template(service["ExecStart"]).substitute(variables).split()
    return variables, ["sh", "-c", SERVICE, f"/var/lib/{name}", *command]


def start_service(debian: Image, data: Path, environment: Mapping[str, str] | None = None) -> Container:
    variables, command = read_service(debian, "quorate")
    volumes = {data: "/var/lib/quorate", data.with_name("backups"): "/var/lib/quorate-backup"}
    return debian.start("host", variables | dict(environment or {}), command, volumes=volumes, options=["--read-only"])


def test_lintian_accepts_the_package() -> None:
    subprocess.run(["lintian", "--allow-root", "--fail-on=error", *PACKAGES.glob("quorate_*.deb")], check=True)


def test_systemd_accepts_the_units_and_none_is_enabled(debian: Image) -> None:
    host = debian.start("host", command=["sleep", "60"])
    for unit in "quorate.service", "quorate-backup.service", "quorate-backup.timer":
        assert host.run("sh", "-c", f"systemd-analyze verify --man=no {UNITS}/{unit} 2>&1") == ""
    for service in "quorate.service", "quorate-backup.service":
        host.run("systemd-analyze", "security", "--offline=true", "--threshold=25", f"{UNITS}/{service}")
    assert host.run("find", "/etc/systemd/system", "-name", "quorate*") == ""


def test_backup_service_writes_a_backup(debian: Image, tmp_path: Path) -> None:
    server = start_service(debian, tmp_path / "data")
    server.wait_for(" serves")
    server.run(*read_service(debian, "quorate-backup")[1])
    [backup] = (tmp_path / "backups").iterdir()
    server.run("quorate", "snapshot", "inspect", f"/var/lib/quorate-backup/{backup.name}")


def test_backup_service_uses_the_password_unless_it_has_other_credentials(debian: Image, tmp_path: Path) -> None:
    server = start_service(debian, tmp_path / "data")
    server.wait_for(" serves")
    server.run("quorate", "create", "/private")
    server.run("quorate", "setAcl", "/private", "ip:192.0.2.1:cdrwa")
    backup = read_service(debian, "quorate-backup")[1]
    (tmp_path / "data/other").write_text("other:secret")
    (tmp_path / "data/other").chmod(0o644)
    with pytest.raises(AssertionError, match=r"operator\.password"):
        server.run("env", "QUORATE_PASSWORD_FILE=/var/lib/quorate/other", *backup)
    server.run(*backup)
    assert len(list((tmp_path / "backups").iterdir())) == 1


def test_backup_service_sends_no_password_that_it_does_not_need(debian: Image, tmp_path: Path) -> None:
    """The command would refuse to send one to this address without TLS."""
    server = start_service(debian, tmp_path / "data")
    server.wait_for(" serves")
    server.run("env", "QUORATE_SERVER=localhost:1,0.0.0.0:7181", *read_service(debian, "quorate-backup")[1])


def test_backup_service_works_without_the_password(debian: Image, tmp_path: Path) -> None:
    """A server with an auth file, or with another data directory, has none there."""
    server = start_service(debian, tmp_path / "data")
    server.wait_for(" serves")
    (tmp_path / "data/operator.password").unlink()
    server.run(*read_service(debian, "quorate-backup")[1])


def test_system_has_certificate_authorities(debian: Image) -> None:
    """Without them, the server cannot fetch the keys of identity providers."""
    host = debian.start("host", command=["sleep", "60"])
    assert "BEGIN CERTIFICATE" in host.run("cat", "/etc/ssl/certs/ca-certificates.crt")


def test_package_has_the_scripts_and_the_sample_of_zookeeper(debian: Image) -> None:
    host = debian.start("host", command=["sleep", "60"])
    scripts = {path.name for path in (REPOSITORY / "bin").glob("zk*.sh")}
    assert scripts <= set(host.run("ls", "/usr/share/quorate/bin").split())
    assert host.run("ls", "/usr/share/quorate/conf").split() == ["zoo_sample.cfg"]
    # An existing configuration directory has precedence over that of the sample.
    host.run("mkdir", "-p", "/etc/zookeeper/conf")
    command = host.run("/usr/share/quorate/bin/zkServer.sh", "print-cmd")
    assert command.endswith("serve --config /etc/zookeeper/conf/zoo.cfg\n")


def test_service_keeps_data_through_restart_and_removal(debian: Image, tmp_path: Path) -> None:
    server = start_service(debian, tmp_path / "data")
    server.wait_for(" serves")
    server.run("quorate", "create", "/color", "red")
    assert server.stop() == 0

    server = start_service(debian, tmp_path / "data")
    server.wait_for(" serves")
    assert server.run("quorate", "get", "/color") == "red"
    assert server.stop() == 0

    host = debian.start("host", command=["sleep", "60"], volumes={tmp_path / "data": "/var/lib/quorate"})
    host.run("dpkg", "--purge", "quorate")
    assert "meta" in host.run("ls", "/var/lib/quorate")


def test_service_notifies_systemd(debian: Image, tmp_path: Path) -> None:
    data = tmp_path / "data"
    data.mkdir()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notifications:
        notifications.bind(str(data / "notify"))
        (data / "notify").chmod(0o777)
        notifications.settimeout(30)
        server = start_service(debian, data, {"NOTIFY_SOCKET": "/var/lib/quorate/notify"})
        messages = ""
        while "READY=1" not in messages.splitlines():
            messages += notifications.recv(4096).decode() + "\n"
        assert server.run("quorate", "ls", "/")
        assert server.stop() == 0
