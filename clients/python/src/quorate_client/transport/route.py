"""`Route`: the way to a server, directly or through a proxy, with or without TLS."""

from __future__ import annotations

import socket
import time
from dataclasses import dataclass

from quorate_client.address import Address
from quorate_client.transport import tcp
from quorate_client.transport.http_proxy import HttpProxy
from quorate_client.transport.tls import Tls

CONNECT_TIMEOUT = 2.0
"""Time limit of a connection attempt on one route, in seconds."""


@dataclass(frozen=True)
class Route:
    address: Address
    tls: Tls
    target: tcp.Target
    """An IP address of the proxy if there is one, or else of the server."""
    proxy: HttpProxy | None = None

    @property
    def scheme(self) -> str:
        return "https" if self.address.has_tls else "http"

    @property
    def authority(self) -> str:
        return (self.address.has_tls and self.tls.server_name) or self.address.authority

    def connect(self) -> socket.socket:
        """Blocks until the server is connected. Raises `OSError`, or `ValueError` for an invalid name."""
        address = self.address
        context = self.tls.context() if address.has_tls else None
        deadline = time.monotonic() + CONNECT_TIMEOUT
        if self.proxy is None:
            connected = tcp.connect(self.target, deadline)
        else:
            connected = self.proxy.connect(self.target, address, deadline)
        if context is None:
            return connected
        with connected:  # `wrap_socket` takes over the file descriptor, unless it fails before
            connected.settimeout(tcp.time_until(deadline))
            return context.wrap_socket(connected, server_hostname=self.tls.name_of(address))
