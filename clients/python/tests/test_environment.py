"""Clients from environment variables, passwords, and token files."""

import asyncio
import base64
import hashlib
import json
import os
import subprocess
import time
import traceback
from threading import Thread

import pytest
from waits import WAIT_MAX, eventually

from quorate_client import AclEntry, Client, NoAuth, Permission, QuorateError, aio, credentials
from quorate_client.environment import complete
from quorate_client.runtime.threads import run
from quorate_client.testing import Server
from quorate_client.token_file import TokenFile
from quorate_client.transport.tls import Tls


@pytest.fixture
def export(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)

    def export(**variables):
        for name, value in variables.items():
            monkeypatch.setenv(f"QUORATE_{name}", str(value))

    return export


def test_precedence_is_that_of_the_command_line(export, tmp_path):
    export(SERVER="", CA="", TOKEN_FILE="", TENANT="")
    assert complete() == {"addresses": ["http://127.0.0.1:7181"]}
    (tmp_path / "file").write_text("me:a:b\n")
    export(SERVER="a:1,https://b:2", TOKEN="text", TENANT="red")
    assert complete() == {"addresses": ["http://a:1", "https://b:2"], "token": "text", "tenant": "red"}
    export(TOKEN_FILE="file")
    assert complete()["token"]() == "me:a:b"
    export(PASSWORD_FILE="file")
    assert (complete()["password"], complete().get("token")) == (("me", "a:b"), None)
    export(PASSWORD_FILE="absent", SERVER="invalid")
    assert complete("c:3", token="own", tenant=None) == {"addresses": ["http://c:3"], "token": "own", "tenant": None}
    export(SERVER="a:1,http://b:2", SERVER_NAME="name", PASSWORD_FILE="")
    assert complete()["addresses"] == ["https://a:1", "http://b:2"]


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("SERVER", "no-port"),
        ("CA", "absent"),
        ("CERT", "file"),
        ("KEY", "hunter2"),
        ("TENANT", "a b"),
        ("TOKEN", "Bearer hunter2"),
        *((name, value) for name in ("TOKEN_FILE", "PASSWORD_FILE") for value in ("hunter2", "file", "latin")),
    ],
)
def test_error_names_the_variable_and_no_secret(export, shared_server, tmp_path, name, value):
    (tmp_path / "file").write_text("a hunter2")
    (tmp_path / "latin").write_bytes(b"me:hunter2\xe4")
    export(**{"SERVER": shared_server.grpc, name: value})
    with pytest.raises(QuorateError, match=f"QUORATE_{name}") as raised, Client.from_env() as client:
        client.get("/")
    assert "hunter2" not in "".join(traceback.format_exception(raised.value))


@pytest.mark.parametrize("options", [{"token": "a", "token_file": "b"}, {"password": "me:secret"}])
def test_unclear_credentials_are_refused(options):
    with pytest.raises(QuorateError, match="BAD_ARGUMENTS"):
        Client(**options)


def test_password_and_ca_from_windows(export, program, pems, tmp_path):
    (tmp_path / "password").write_text("me:ä:b\r\n", "utf-16")
    (tmp_path / "ca").write_text(pems[0].read_text(), "utf-16")
    digest = base64.b64encode(hashlib.sha1("me:ä:b".encode()).digest()).decode()

    async def read():
        async with aio.Client.from_env() as client, client.session() as session:
            return (await session.get("/mine")).data

    with Server("--tls-cert", pems[0], "--tls-key", pems[1]) as server:
        export(SERVER=server.grpc, CA="ca", SERVER_NAME="server.test", PASSWORD_FILE="password")
        with Client.from_env(password=None) as stranger:
            stranger.create("/mine", b"x", acl=[AclEntry(Permission.ALL, "digest", f"me:{digest}")])
            with pytest.raises(NoAuth):
                stranger.get("/mine")
        assert asyncio.run(read()) == b"x"


@pytest.mark.parametrize(
    ("mark", "encoding"), [("", "utf-8"), ("\ufeff", "utf-8"), ("\ufeff", "utf-16-le"), ("\ufeff", "utf-16-be")]
)
def test_token_file_from_windows(tmp_path, mark, encoding):
    (tmp_path / "token").write_text(f"{mark}abc\r\n", encoding)
    assert TokenFile(tmp_path / "token", "")() == "abc"


@pytest.mark.parametrize(
    ("text", "encoding"),
    [
        ("me:hidden", "utf-16-le"),
        ("me:hidden", "utf-16-be"),
        ("me:hidden\0", "utf-8"),
        ("\ufeffme:hidden\0", "utf-16-be"),
        ("\ufeffme:hidden", "utf-32-le"),
    ],
)
def test_file_with_a_zero_byte_is_refused(tmp_path, text, encoding):
    file = tmp_path / "file"
    file.write_text(text, encoding)
    advice = "it contains a zero byte: save the file as UTF-8$"
    with pytest.raises(QuorateError, match=f"cannot use the file in token_file: {advice}"):
        TokenFile(file, "token_file")()
    with pytest.raises(OSError, match=f"^{advice}"):
        Tls(ca=file).context()


def test_pipe_is_read_once():
    reader, writer = os.pipe()
    os.write(writer, b"abc")
    os.close(writer)
    read = TokenFile(f"/dev/fd/{reader}", "")
    assert [read(), read()] == ["abc", "abc"]
    os.close(reader)


def mint(key, seconds):
    """Returns a token that servers accept for this time. They add 30 s, too long for `quorate token mint` in a test."""

    def encode(part):
        return base64.urlsafe_b64encode(part).rstrip(b"=")

    now = int(time.time())
    claims = {"iss": "local", "aud": "quorate", "sub": "me", "iat": now - 60, "exp": now - 30 + seconds}
    claims["scope"] = "znode:read znode:write"
    signed = b".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims))
    return signed + b"." + encode(subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", key], input=signed))


def test_lock_and_watch_outlive_the_first_token(export, program, pems, tmp_path, monkeypatch, caplog):
    file = tmp_path / "token"

    def rotate(seconds):
        (tmp_path / f"{seconds}.token").write_bytes(mint(pems[1], seconds))
        os.symlink(f"{seconds}.token", "next")
        os.replace("next", file)

    async def outlive(server):
        rotate(4)
        client, unrotated = server.client(token_file=file), server.client(token=file.read_text())
        other = aio.Client.from_env()
        # Both read the first token. No later step needs it to be still valid.
        run(client._core._calls.context.credentials.token(WAIT_MAX))
        await other._calls.context.credentials.token(WAIT_MAX)
        rotate(600)
        async with other, other.session() as session, other.watch("/a") as events:
            with client.session().lock("/threads") as lock, client.watch("/a") as watch:
                async with session.lock("/asyncio") as other_lock:
                    with pytest.raises(QuorateError, match="TOKEN_EXPIRED"):
                        await asyncio.to_thread(next, unrotated.watch("/a"))
                    client.create("/a")
                    assert next(watch) == await asyncio.wait_for(anext(events), WAIT_MAX)
                    assert (lock.is_held, other_lock.is_held) == (True, True)
        return client

    (tmp_path / "auth.toml").write_text(f'[issuer.local]\nkeys = "{pems[0]}"\n')
    with Server("--auth", "auth.toml") as server:
        export(SERVER=server.grpc, TOKEN_FILE=file)
        client = asyncio.run(outlive(server))
        assert not caplog.records
        monkeypatch.setattr(credentials, "REREAD_INTERVAL", 0)
        file.unlink()
        eventually(lambda: client.get("/a") and "No such file" in caplog.text)
        file.touch()
        eventually(lambda: client.get("/a") and "is empty" in caplog.text)
        assert client.get("/a")


def test_candidate_waits_for_a_token_that_is_renewed_late(program, pems, tmp_path, monkeypatch):
    """Its work returns at once, so it keeps opening sessions."""
    monkeypatch.setattr(credentials, "REREAD_INTERVAL", 0)
    file, auth, terms = tmp_path / "token", tmp_path / "auth.toml", []
    auth.write_text(f'[issuer.local]\nkeys = "{pems[0]}"\n')

    with Server("--auth", str(auth)) as server:
        file.write_bytes(mint(pems[1], 600))
        with server.client(token_file=file).candidate("/leader", timeout=2) as candidate:
            Thread(target=candidate.run, args=[terms.append]).start()
            eventually(lambda: terms)
            file.write_bytes(mint(pems[1], -10))
            eventually(lambda: candidate.last_error and candidate.last_error.reason == "AUTH_FAILED")
            before = len(terms)
            file.write_bytes(mint(pems[1], 600))
            eventually(lambda: len(terms) > before)
