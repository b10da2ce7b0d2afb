"""The server for tests."""

import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from waits import eventually

from quorate_client import Client, QuorateError
from quorate_client.address import Address
from quorate_client.testing import Server, find_program


def test_server_has_three_apis_and_closes_its_clients(quorate):
    for address in map(Address.parse, (quorate.grpc, quorate.http, quorate.zookeeper)):
        socket.create_connection((address.host, address.port)).close()
    client = quorate.client()
    quorate.close()
    assert quorate._process.returncode == 0
    with pytest.raises(QuorateError, match="CLOSED"):
        client.get("/")


def test_only_quorate_env_redirects_a_service(request, monkeypatch):
    for name in ("SERVER", "CA", "CERT", "KEY", "SERVER_NAME", "PASSWORD_FILE", "TOKEN_FILE", "TOKEN", "TENANT"):
        monkeypatch.setenv(f"QUORATE_{name}", "of production")
    server = request.getfixturevalue("quorate")
    assert os.environ["QUORATE_SERVER"] == "of production"
    assert request.getfixturevalue("quorate_env") is server
    with Client.from_env() as service:
        service.create("/report", b"of the test")
    assert server.client().get("/report").data == b"of the test"


def test_more_than_a_page_of_sessions_is_ended(quorate):
    client = quorate.client()
    sessions = [client.session() for _ in range(101)]
    assert quorate.end_sessions() == 101
    eventually(lambda: all(session.has_ended for session in sessions))
    assert quorate.end_sessions() == 0


def test_killed_test_leaves_nothing(program, tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    code = "from quorate_client.testing import Server; s = Server(); print(s._process.pid, flush=True); input()"
    with subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as test:
        pid = int(test.stdout.readline())
        assert is_running(pid)
        assert list(tmp_path.iterdir())
        test.kill()
    eventually(lambda: not is_running(pid) and not list(tmp_path.iterdir()))


def is_running(pid):
    """In a container, an orphan that has ended may stay a zombie."""
    try:
        os.kill(pid, 0)
        return sys.platform != "linux" or ") Z " not in Path(f"/proc/{pid}/stat").read_text()
    except (ProcessLookupError, FileNotFoundError):
        return False


def test_failed_start_shows_the_message_of_the_server(program, tmp_path):
    with pytest.raises(RuntimeError, match=r"(?s)has not started.*--data-dir"):
        Server("--data-dir", tmp_path)


def test_missing_and_silent_programs_are_reported(tmp_path, monkeypatch):
    monkeypatch.setenv("QUORATE_BIN", "")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(RuntimeError, match="set QUORATE_BIN"):
        Server()
    (tmp_path / "quorate").write_text("#!/bin/sh\nread line\n")
    (tmp_path / "quorate").chmod(0o700)
    with pytest.raises(RuntimeError, match="not ready after"):
        Server(start_timeout=0.05)


def test_program_of_the_wheel_comes_after_the_variable_and_before_path(tmp_path, monkeypatch):
    in_path, in_wheel = tmp_path / "quorate", tmp_path / "bin/quorate"
    record = tmp_path / "lib/quorate_server-1.dist-info/RECORD"
    for file in in_path, in_wheel, record:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch(0o700)
    record.write_text("../bin/quorate,,\n")
    monkeypatch.syspath_prepend(tmp_path / "lib")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("QUORATE_BIN", sys.executable)
    assert find_program() == sys.executable
    monkeypatch.delenv("QUORATE_BIN")
    assert in_wheel.samefile(find_program())
    in_wheel.unlink()
    assert in_path.samefile(find_program())
