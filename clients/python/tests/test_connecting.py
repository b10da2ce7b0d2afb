"""Forms of addresses, names with several IP addresses, TLS and HTTP proxies. All peers are on loopback."""

import asyncio
import base64
import select
import socket
import ssl
import subprocess
import threading
from contextlib import ExitStack, suppress

import grpc
import limits
import pytest
from fake_server import reply
from waits import eventually

from quorate_client import Client, QuorateError, aio, messages
from quorate_client.address import Address
from quorate_client.transport import tcp
from quorate_client.transport.http_proxy import HttpProxy

HANDLERS = {messages.GET: lambda request, context: reply(messages.GET, data=b"x")}


def read(address, **options):
    with Client(address, fail_fast=True, **options) as client:
        return client.get("/a").data


@pytest.fixture
def resolve(monkeypatch):
    """Returns a function that gives the name `server.test` these addresses."""
    resolver, found = socket.getaddrinfo, []

    def getaddrinfo(host, *arguments, **options):
        if host != "server.test":
            return resolver(host, *arguments, **options)
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (address.host, address.port)) for address in found]

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    return lambda *addresses: found.extend(map(Address.parse, addresses))


@pytest.fixture
def dropping_address():
    """An address that drops the first packet of each connection: its queue is full."""
    with ExitStack() as sockets:
        listener = sockets.enter_context(socket.create_server(("127.0.0.1", 0), backlog=0))
        for _ in range(4):
            filler = sockets.enter_context(socket.socket())
            filler.setblocking(False)
            filler.connect_ex(listener.getsockname())
        yield f"127.0.0.1:{listener.getsockname()[1]}"


@pytest.fixture
def start_tls(start_fake, pems):
    def start(handlers=HANDLERS, *, verifies_clients=False):
        cert, key = (file.read_bytes() for file in pems)
        credentials = grpc.ssl_server_credentials([(key, cert)], cert if verifies_clients else None, verifies_clients)
        return start_fake(handlers, credentials=credentials)

    return start


@pytest.fixture
def start_proxy(start_raw):
    """Returns a function that starts an HTTP proxy, which connects to one port or refuses."""

    def start(port=None):
        def serve(accepted):
            proxy.requests.append(accepted.recv(4096).decode())
            if port is None:
                accepted.sendall(b"HTTP/1.1 403 Forbidden\r\n\r\n")
                return
            with socket.create_connection(("127.0.0.1", port)) as server:
                accepted.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
                while data := (source := select.select([accepted, server], [], [])[0][0]).recv(65_536):
                    (server if source is accepted else accepted).sendall(data)

        proxy = start_raw(serve)
        proxy.requests = []
        return proxy

    return start


@pytest.mark.parametrize(
    "form", ["127.0.0.1:{}", "localhost:{}", "http://127.0.0.1:{}/", " 127.0.0.1:{0} , localhost:{0}"]
)
def test_forms_of_addresses_connect(start_fake, form):
    assert read(form.format(start_fake(HANDLERS).port)) == b"x"


@pytest.mark.parametrize(
    ("host", "form"),
    [("[::1]", "[::1]:{}"), ("[::1]", "http://[::1]:{}"), ("[::1]", "::1:{}"), ("127.0.0.1", "[::ffff:127.0.0.1]:{}")],
)
def test_ipv6_addresses_connect(start_fake, host, form):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("needs IPv6")
    assert read(form.format(start_fake(HANDLERS, host=host).port)) == b"x"


def test_ipv6_authority_has_brackets_and_no_zone():
    assert [Address.parse(text).authority for text in ("::1:7", "[fe80::1%lo]:7")] == ["[::1]:7", "[fe80::1]:7"]


def test_invalid_name_is_unreachable():
    with pytest.raises(QuorateError, match="UNREACHABLE"):
        read("empty..label:1")


def test_next_ip_address_is_tried_while_the_first_drops_packets(
    start_fake, resolve, dropping_address, refused_addresses
):
    limits.change(NEXT_ADDRESS_DELAY=0.25)
    resolve(dropping_address, *refused_addresses, start_fake(HANDLERS).address)
    assert read("server.test:1") == b"x"


@pytest.fixture
def nine_hanging_addresses(start_fake, resolve, silent_address):
    """Only the tenth address of `server.test` works. All times are a fifth of the real ones."""
    limits.change(NEXT_ADDRESS_DELAY=0.05, CONNECT_TIMEOUT=0.4)
    resolve(*[silent_address] * 9, start_fake(HANDLERS).address)


def test_short_calls_reach_the_tenth_ip_address(nine_hanging_addresses):
    def can_read():
        with suppress(QuorateError):
            return client.get("/a", timeout=0.2).data == b"x"
        return False

    with Client("server.test:1") as client:
        eventually(can_read)


def test_short_calls_reach_the_tenth_ip_address_with_asyncio(nine_hanging_addresses):
    async def read_until_connected():
        async with aio.Client("server.test:1") as client:
            while True:
                with suppress(QuorateError):
                    return await client.get("/a", timeout=0.2)

    assert asyncio.run(asyncio.wait_for(read_until_connected(), limits.WAIT_MAX)).data == b"x"


@pytest.mark.parametrize(
    ("resolved", "expected"),
    [
        ("::1 ::2 ::3 127.0.0.1 127.0.0.2", "::1 127.0.0.1 ::2 127.0.0.2 ::3"),
        ("127.0.0.1 ::3 ::2 ::1 127.0.0.2", "127.0.0.1 ::3 127.0.0.2 ::2 ::1"),
    ],
)
def test_ipv6_and_ipv4_take_turns(monkeypatch, resolved, expected):
    def target(ip):
        return socket.AF_INET6 if ":" in ip else socket.AF_INET, socket.SOCK_STREAM, 0, "", (ip, 1)

    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: [target(ip) for ip in resolved.split()])
    assert tcp._resolve("server.test", 1) == [target(ip) for ip in expected.split()]


def test_next_server_is_tried_if_the_first_drops_packets(start_fake, dropping_address, in_order):
    limits.change(NEXT_ADDRESS_DELAY=0.25)
    with Client([dropping_address, start_fake(HANDLERS).address]) as client:
        assert client.get("/a").data == b"x"


@pytest.mark.parametrize("is_one_name", [False, True])
def test_server_that_hangs_is_passed_and_its_socket_is_closed(start_fake, resolve, in_order, is_one_name):
    limits.change(NEXT_ADDRESS_DELAY=0.25)
    with socket.create_server(("127.0.0.1", 0)) as hanging:
        addresses = [f"127.0.0.1:{hanging.getsockname()[1]}", start_fake(HANDLERS).address]
        resolve(*addresses)
        with Client("server.test:1" if is_one_name else addresses) as client:
            assert client.get("/a", timeout=limits.WAIT_MAX).data == b"x"
            with hanging.accept()[0] as accepted:
                accepted.settimeout(limits.WAIT_MAX)
                while accepted.recv(65_536):
                    pass


def test_first_attempt_goes_on_while_the_next_server_is_tried(start_fake, in_order, monkeypatch):
    limits.change(NEXT_ADDRESS_DELAY=0.25)
    resolver, is_next_tried = socket.getaddrinfo, threading.Event()

    def getaddrinfo(host, *arguments, **options):
        if host == "next.test":
            is_next_tried.set()
            raise socket.gaierror("unknown name")
        assert is_next_tried.wait(limits.WAIT_MAX)
        return resolver(host, *arguments, **options)

    distant = start_fake(HANDLERS).address
    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    assert read([distant, "next.test:1"]) == b"x"


def test_certificates_are_files_or_bytes(start_tls, pems, monkeypatch):
    server, (cert, key) = start_tls(verifies_clients=True), pems
    assert read(server.address, ca=cert, cert=str(cert), key=key) == b"x"
    content = {"ca": cert.read_bytes(), "cert": cert.read_bytes(), "key": key.read_bytes()}
    for name in ("server.test", "server.test:443"):
        assert read(f"https://localhost:{server.port}", server_name=name, **content) == b"x"
    monkeypatch.setenv("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", str(cert))
    assert read(server.address, cert=cert, key=key) == b"x"


def test_large_messages_pass_through_tls(start_tls, pems):
    server = start_tls({messages.GET: lambda request, context: reply(messages.GET, data=request.path.encode())})
    with Client(server.address, ca=pems[0]) as client:
        assert client.get("a" * 3_000_000).data == b"a" * 3_000_000


def test_failures_of_tls_come_with_advice(start_tls, shared_server, pems):
    server = start_tls()
    for address, options, advice in [
        (f"https://{server.address}", {}, "not trusted"),
        (server.address, {"ca": pems[0], "server_name": "other.test"}, "for another name"),
        (server.address, {"ca": b"no certificate"}, "cannot be used"),
        (server.address, {}, "write https://"),
        (shared_server.grpc, {"ca": pems[0]}, "without https://"),
    ]:
        with pytest.raises(QuorateError, match=f"UNREACHABLE.*{advice}"):
            read(address, **options)


def test_proxy_is_used_only_if_the_server_cannot_be_reached(
    start_tls, start_proxy, pems, refused_addresses, monkeypatch
):
    server = start_tls()
    proxy = start_proxy(server.port)
    monkeypatch.setenv("HTTPS_PROXY", f"http://user:p%40ss@{proxy.address}/")
    assert (read(server.address, ca=pems[0]), proxy.requests) == (b"x", [])
    assert read(refused_addresses[0], ca=pems[0]) == b"x"
    (request,) = proxy.requests
    assert request.startswith(f"CONNECT {refused_addresses[0]} HTTP/1.1\r\n")
    assert f"Proxy-Authorization: Basic {base64.b64encode(b'user:p@ss').decode()}\r\n" in request


def test_error_names_the_proxy_without_its_password(start_proxy, refused_addresses, monkeypatch):
    for proxy, cause in [(start_proxy().address, "403"), (refused_addresses[1], "refused"), ("127.0.0.1:x", "Port")]:
        monkeypatch.setenv("all_proxy", f"user:secret@{proxy}")
        with pytest.raises(QuorateError, match=f"UNREACHABLE.*refused.*proxy http://{proxy}.*{cause}") as raised:
            read(f"https://{refused_addresses[0]}")
        assert "secret" not in str(raised.value)


def test_proxy_is_only_for_tls_and_hosts_that_are_not_excluded(monkeypatch):
    def has_proxy(address):
        return HttpProxy.find(Address.parse(address)) is not None

    monkeypatch.setenv("https_proxy", "proxy.test:3128")
    monkeypatch.setenv("NO_PROXY", "inside.test, .dot.test,10.0.0.0/8,::1,")
    assert all(has_proxy(f"https://{host}:1") for host in ("outside.test", "notinside.test", "192.0.2.1"))
    assert not any(has_proxy(f"https://{host}:1") for host in ("A.Inside.test", "dot.test", "10.1.2.3", "[::1]"))
    assert not has_proxy("outside.test:1")
    for name, value in (("NO_PROXY", "*"), ("HTTPS_PROXY", "socks5://proxy.test")):
        with monkeypatch.context() as changed:
            changed.setenv(name, value)
            assert not has_proxy("https://outside.test:1")


def test_proxy_with_tls_is_refused(refused_addresses, monkeypatch):
    monkeypatch.setenv("HTTPS_PROXY", f"https://alice:secret@{refused_addresses[1]}")
    with pytest.raises(QuorateError, match="no TLS to proxies") as raised:
        read(f"https://{refused_addresses[0]}")
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize("generate", ["genrsa -traditional", "ecparam -genkey -name prime256v1"])
def test_keys_in_pkcs1_and_sec1_pass_a_terminator_with_tls_1_2(shared_server, start_raw, pems, tmp_path, generate):
    for command in f"{generate} -out own.key", "req -x509 -key own.key -subj /CN=alice -out own.pem":
        subprocess.run(["openssl", *command.split()], cwd=tmp_path, check=True, capture_output=True)
    cert, key = tmp_path / "own.pem", tmp_path / "own.key"
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.maximum_version, context.verify_mode = ssl.TLSVersion.TLSv1_2, ssl.CERT_REQUIRED
    context.set_alpn_protocols(["h2"])
    context.load_cert_chain(*pems)
    context.load_verify_locations(cert)
    target = Address.parse(shared_server.grpc)

    def serve(accepted):
        front = context.wrap_socket(accepted.dup(), server_side=True)
        with front, socket.create_connection((target.host, target.port)) as server:
            while data := (source := select.select([front, server], [], [])[0][0]).recv(65_536):
                (server if source is front else front).sendall(data)

    with Client(f"https://{start_raw(serve).address}", ca=pems[0], cert=cert, key=key) as client:
        assert client.exists("/")


def test_token_can_be_larger_than_a_frame(shared_server):
    with Client(shared_server.grpc, token="x" * 24 * 1024) as client:
        assert client.exists("/")
