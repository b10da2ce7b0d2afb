"""`HttpProxy`: a proxy that forwards connections (RFC 9110, section 9.3.6)."""

from __future__ import annotations

import base64
import ipaddress
import os
import socket
from dataclasses import dataclass
from urllib.parse import unquote, urlsplit

from quorate_client.address import Address
from quorate_client.transport import tcp

DEFAULT_PORT = 80
"""Port of proxies whose address has none."""

RESPONSE_BYTES_MAX = 16 * 1024
"""Maximum size of the proxy's response, which usually has a few short lines."""


@dataclass(frozen=True, repr=False)
class HttpProxy:
    _host_and_port: str
    _user_and_password: str
    _scheme: str

    @classmethod
    def find(cls, address: Address) -> HttpProxy | None:
        """Returns the proxy that the environment names for a server. Proxies that are not for HTTP are ignored."""
        setting = _setting("HTTPS_PROXY") or _setting("ALL_PROXY")
        if not setting or not address.has_tls:
            return None
        if any(_matches(entry.strip().lower(), address.host.lower()) for entry in _setting("NO_PROXY").split(",")):
            return None
        scheme, rest = setting.split("://", 1) if "://" in setting else ("http", setting)
        user_and_password, _, location = rest.rpartition("@")
        is_http = scheme.lower() in ("http", "https")
        return cls(location.partition("/")[0], user_and_password, scheme.lower()) if is_http else None

    def location(self) -> tuple[str, int]:
        """Returns the host and the port. Raises `OSError` or `ValueError` if the proxy cannot be used."""
        if self._scheme != "http":
            raise ConnectionError("this client has no TLS to proxies: use a proxy with http://")
        location = urlsplit(f"//{self._host_and_port}")
        return location.hostname or "", location.port or DEFAULT_PORT

    def connect(self, target: tcp.Target, address: Address, deadline: float) -> socket.socket:
        """Blocks until the proxy at `target` has connected to the server. Raises `OSError`."""
        connected = tcp.connect(target, deadline)
        try:
            connected.settimeout(tcp.time_until(deadline))
            connected.sendall(self._request(address))
            status = _read_status(connected, deadline)
            if not status.startswith("2"):
                raise ConnectionError(f"the proxy replies {status!r}")
        except BaseException:
            connected.close()
            raise
        return connected

    def _request(self, address: Address) -> bytes:
        lines = [f"CONNECT {address.authority} HTTP/1.1", f"Host: {address.authority}"]
        if self._user_and_password:
            user, _, password = self._user_and_password.partition(":")
            encoded = base64.b64encode(f"{unquote(user)}:{unquote(password)}".encode()).decode()
            lines.append(f"Proxy-Authorization: Basic {encoded}")
        return "\r\n".join([*lines, "", ""]).encode()

    def __str__(self) -> str:
        return f"{self._scheme}://{self._host_and_port}"  # without the password


def _setting(name: str) -> str:
    return (os.environ.get(name) or os.environ.get(name.lower(), "")).strip()


def _matches(entry: str, host: str) -> bool:
    """Returns whether an entry of `NO_PROXY` stands for the host: `*`, a domain, an IP address or a network."""
    try:
        return ipaddress.ip_address(host) in ipaddress.ip_network(entry.strip("[]"), strict=False)
    except ValueError:
        domain = entry.removeprefix(".")
        return entry == "*" or (bool(domain) and f".{host}".endswith(f".{domain}"))


def _read_status(connected: socket.socket, deadline: float) -> str:
    """Reads the response, and returns its code and text. With TLS the client speaks first, so nothing follows."""
    response = b""
    while b"\r\n\r\n" not in response:
        connected.settimeout(tcp.time_until(deadline))
        data = connected.recv(RESPONSE_BYTES_MAX)
        response += data
        if not data or len(response) > RESPONSE_BYTES_MAX:
            raise ConnectionError("the proxy sends no HTTP response")
    return response.partition(b"\r\n")[0].partition(b" ")[2].decode(errors="replace")
