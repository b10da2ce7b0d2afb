"""Errors, addresses and credentials."""

import copy
import pickle
import time

import pytest
from waits import WAIT_MAX, eventually, strictly_within

from quorate_client import Client, NoNode, QuorateError, Timeout, messages
from quorate_client.address import Address
from quorate_client.credentials import Credentials
from quorate_client.errors import SERVER_REASONS
from quorate_client.runtime.threads import Threads, run
from quorate_client.transport.tls import Tls


def test_reasons_are_those_of_the_api():
    error = messages.MULTI.decode(b"").results.add().error
    names = [value.name for value in error.DESCRIPTOR.fields_by_name["reason"].enum_type.values]
    assert {name.removeprefix("ERROR_REASON_") for name in names[1:]} == SERVER_REASONS


def test_errors_have_classes():
    error = QuorateError("NO_NODE", "there is no such znode", path="/a")
    assert isinstance(error, NoNode)
    assert str(error) == "NO_NODE /a: there is no such znode"
    timeout = QuorateError("TIMEOUT", "no reply", retry_after=1.5)
    assert isinstance(timeout, Timeout)
    assert isinstance(timeout, TimeoutError)
    for same in (pickle.loads(pickle.dumps(timeout)), copy.copy(timeout)):
        assert (type(same), vars(same)) == (Timeout, vars(timeout))


def test_address_is_a_host_and_a_port():
    assert Address.parse("a:1") == Address("a:1", has_tls=False)
    assert Address.parse("a:1", default_tls=True) == Address("a:1", has_tls=True)
    assert Address.parse("http://a:1/", default_tls=True) == Address("a:1", has_tls=False)
    assert Address.parse("https://[::1]:7181") == Address("[::1]:7181", has_tls=True)
    for invalid in ("", "a", ":1", "a:x", "a:99999", "ftp://a:1"):
        with pytest.raises(QuorateError, match="host:port"):
            Address.parse(invalid)


def test_token_is_sent_only_over_private_connections():
    credentials = Credentials(Threads(), " secret\n", "red")
    token = credentials.latest()
    expected = (("authorization", "Bearer secret"), ("quorate-tenant", "red"))
    for private in ("https://a:1", "127.0.0.1:1", "localhost:1", "[::1]:1", "[::ffff:127.0.0.1]:1"):
        assert credentials.metadata(Address.parse(private), token) == expected
    for public in ("a:1", "10.0.0.1:1", "0.0.0.0:1", "localhost.example:1"):
        with pytest.raises(QuorateError, match="without TLS") as raised:
            credentials.metadata(Address.parse(public), token)
        assert "secret" not in str(raised.value)


def test_incomplete_client_certificate_is_rejected(tmp_path):
    for incomplete in ({"cert": b"x"}, {"key": b"x"}):
        with pytest.raises(QuorateError, match="both `cert` and `key`"):
            Client("https://a:1", **incomplete)
        Client("http://a:1", **incomplete).close()  # without TLS, the certificate is not used
    empty = tmp_path / "client.key"
    empty.touch()
    with pytest.raises(OSError, match="is empty"):
        Tls(cert=b"x", key=empty).context()


@pytest.mark.parametrize("token", ["", " ", "Bearer secret", "sécret", "secret" * 5000])
def test_invalid_token_is_not_shown(token):
    with pytest.raises(QuorateError) as raised:
        Credentials(Threads(), token).latest()
    assert raised.value.reason == "AUTH_FAILED"
    assert "secret" not in str(raised.value)


def test_token_function_is_called_again_after_a_rejection():
    tokens = iter(["old", "new"])
    credentials = Credentials(Threads(), lambda: next(tokens))

    def try_replace(token, reason):
        return run(credentials.try_replace(token, QuorateError(reason, "text"), WAIT_MAX))

    assert [run(credentials.token(WAIT_MAX)), run(credentials.token(WAIT_MAX))] == ["old", "old"]
    assert not try_replace("old", "NO_AUTH")
    assert try_replace("old", "AUTH_FAILED")
    assert credentials.latest() == "new"
    assert not try_replace("new", "AUTH_FAILED"), "the token function fails: `tokens` has no more"
    assert credentials.latest() == "new"


def test_strict_wait_for_another_token_ends_at_its_timeout(monkeypatch):
    monkeypatch.setattr("quorate_client.credentials.REREAD_INTERVAL", 0)
    durations = [5, 0.5, 0]  # of the calls of the function, in reverse order

    def read():
        time.sleep(durations.pop())
        return "old"

    credentials = Credentials(Threads(), read)
    assert run(credentials.token(WAIT_MAX)) == "old"
    credentials.latest()  # starts the second call of the function
    eventually(lambda: len(durations) == 1)  # the second call has to begin before the rejection
    with strictly_within(1):
        assert not run(credentials.try_replace("old", QuorateError("AUTH_FAILED", "text"), 0.6))
