"""The IP addresses of a name, and TCP connections to them."""

from __future__ import annotations

import itertools
import socket
import time
from typing import Any

from quorate_client.future import Future
from quorate_client.transport.reactor import start_thread

Target = tuple[int, int, int, str, Any]
"""A result of `getaddrinfo`."""


def resolve(host: str, port: int) -> Future[list[Target]]:
    """Looks a name up in a thread of its own. Fails with `OSError`, or `ValueError` for an invalid name."""
    found: Future[list[Target]] = Future()

    def look_up() -> None:
        try:
            found.set_result(_resolve(host, port))
        except (OSError, ValueError) as error:
            found.set_exception(error)

    start_thread("quorate-connect", look_up)
    return found


def connect(target: Target, deadline: float) -> socket.socket:
    """Blocks until the target is connected. Raises `OSError`."""
    family, kind, protocol, _, address = target
    connecting = socket.socket(family, kind, protocol)
    try:
        connecting.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connecting.settimeout(time_until(deadline))
        connecting.connect(address)
    except BaseException:
        connecting.close()
        raise
    return connecting


def time_until(deadline: float) -> float:
    """Returns the remaining seconds. Raises `TimeoutError` if there are none."""
    remaining = deadline - time.monotonic()
    if remaining <= 0:
        raise TimeoutError("timed out")
    return remaining


def _resolve(host: str, port: int) -> list[Target]:
    """Returns the results of `getaddrinfo`. IPv6 and IPv4 alternate, because a network may drop all packets of one."""
    families: dict[int, list[Target]] = {}
    for found in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM):
        families.setdefault(found[0], []).append(found)
    return [found for group in itertools.zip_longest(*families.values()) for found in group if found]
