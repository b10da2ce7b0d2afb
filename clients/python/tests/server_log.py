"""A test fails if a server logs what must never happen: a panic or an internal error."""

import re

from quorate_client.testing import Server

FORBIDDEN = re.compile(r'panicked at|ERROR.*(internal error|code="?INTERNAL)')


def check(log: bytes):
    """`log` is the standard error of a process that has ended."""
    lines = [line for line in log.decode(errors="replace").splitlines() if FORBIDDEN.search(line)]
    if lines:
        raise AssertionError("\n".join(["a server has logged what must never happen:", *lines]))


def check_each_server():
    """Lets each `Server` of this process check its log when it stops."""
    stop = Server._stop

    def stop_and_check(server):
        stop(server)
        server._log.seek(0)
        check(server._log.read())

    Server._stop = stop_and_check
