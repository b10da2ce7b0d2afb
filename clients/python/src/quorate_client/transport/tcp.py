"""Connects to the first IP address of a name that answers (RFC 8305)."""

from __future__ import annotations

import errno
import itertools
import os
import selectors
import socket
import time
from typing import Any

from quorate_client.transport.reactor import create_selector

ATTEMPT_DELAY = 0.25
"""Time in seconds after which the next IP address is tried as well."""


def connect(host: str, port: int, deadline: float) -> socket.socket:
    """Blocks until an IP address is connected. Raises `OSError`, or `ValueError` for an invalid name."""
    untried = _resolve(host, port)
    attempts: list[socket.socket] = []
    failure = OSError(f"{host} has no IP address")
    try:
        with create_selector() as selector:
            while untried or selector.get_map():
                remaining = time_until(deadline)
                try:
                    if untried:
                        family, kind, protocol, _, target = untried.pop(0)
                        attempts.append(socket.socket(family, kind, protocol))
                        _begin(attempts[-1], target)
                        selector.register(attempts[-1], selectors.EVENT_WRITE, attempts[-1])
                    for key, _ in selector.select(min(ATTEMPT_DELAY, remaining) if untried else remaining):
                        selector.unregister(key.data)
                        _check(key.data.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))
                        return attempts.pop(attempts.index(key.data))
                except OSError as error:
                    failure = error
        raise failure
    finally:
        for attempt in attempts:
            attempt.close()


def time_until(deadline: float) -> float:
    """Returns the remaining seconds. Raises `TimeoutError` if there are none."""
    remaining = deadline - time.monotonic()
    if remaining <= 0:
        raise TimeoutError("timed out")
    return remaining


def _resolve(host: str, port: int) -> list[Any]:
    """Returns the results of `getaddrinfo`. IPv6 and IPv4 alternate, because a network may drop all packets of one."""
    families: dict[int, list[Any]] = {}
    for found in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM):
        families.setdefault(found[0], []).append(found)
    return [found for group in itertools.zip_longest(*families.values()) for found in group if found]


def _begin(attempt: socket.socket, target: Any) -> None:
    attempt.setblocking(False)
    attempt.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    code = attempt.connect_ex(target)
    if code not in (errno.EINPROGRESS, errno.EWOULDBLOCK):
        _check(code)


def _check(code: int) -> None:
    if code:
        raise OSError(code, os.strerror(code))
