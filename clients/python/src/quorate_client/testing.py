"""`Server`: a server for a test, which leaves nothing behind. For pytest, see `quorate_client.pytest_plugin`."""

from __future__ import annotations

import json
import os
import selectors
import shutil
import subprocess
import tempfile
from contextlib import ExitStack, closing, suppress
from importlib import metadata
from typing import Any

from quorate_client import Client, SessionExpired
from quorate_client.messages import END_SESSION, LIST_SESSIONS, Message, Method
from quorate_client.runtime.threads import run
from quorate_client.stream import Stream

STOP_TIMEOUT = 5.0
"""Seconds after which a server that does not stop is killed."""


def find_program() -> str:
    """Returns the path of the program in QUORATE_BIN, or else in the wheel `quorate-server`, or else in PATH."""
    name = os.environ.get("QUORATE_BIN") or _program_of_wheel() or "quorate"
    path = shutil.which(name)
    if path is None:
        raise RuntimeError(f"cannot find the program {name}: put `quorate` in PATH, or set QUORATE_BIN to its path")
    return path


def _program_of_wheel() -> str | None:
    """Finds the program also in an environment that is not activated, as when an IDE runs the tests."""
    with suppress(metadata.PackageNotFoundError):
        for file in metadata.files("quorate-server") or ():
            if file.name == "quorate":
                return shutil.which(str(file.locate()))
    return None


class Server:
    """An empty server on free ports, ready when it is created. It ends with `with`, or at the latest with this process.

    `flags` are further arguments of `quorate serve`. `grpc`, `http` and `zookeeper` are addresses: `host:port`.
    """

    def __init__(self, *flags: str | os.PathLike[str], start_timeout: float = 30) -> None:
        program, pipe = find_program(), subprocess.PIPE
        command = [program, "serve", "--temporary", "--stop-with-stdin", "--print-addresses", "json", *flags]
        with ExitStack() as stack, selectors.DefaultSelector() as selector:
            log = stack.enter_context(tempfile.TemporaryFile())
            self._log = log  # the tests of this library check it
            self._process = stack.enter_context(subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=log))
            stack.callback(self._stop)
            assert self._process.stdout is not None
            selector.register(self._process.stdout, selectors.EVENT_READ)
            line = self._process.stdout.readline() if selector.select(start_timeout) else None
            if line is None or not line.startswith(b"{"):
                self._stop()
                log.seek(0)
                problem = f"is not ready after {start_timeout:g} s" if line is None else "has not started"
                advice = "check the flags, and that this release has `serve --temporary`"
                raise RuntimeError(f"{program} {problem}: {advice}\n{log.read().decode(errors='replace')}")
            addresses = json.loads(line)
            self.grpc: str = addresses["grpc"]
            self.http: str = addresses["http"]
            self.zookeeper: str = addresses.get("zookeeper") or ""
            self._resources = stack.pop_all()

    def client(self, **options: Any) -> Client:
        """Returns a new client, which is closed with the server. For asyncio, use `aio.Client(server.grpc)`."""
        return self._resources.enter_context(Client(self.grpc, **options))

    def end_sessions(self, **options: Any) -> int:
        """Ends all sessions, so that their owners lose their locks and ephemeral znodes. Returns their number.

        `options` are those of an operator's client, for a server with TLS or tokens.
        """
        with Client(self.grpc, **options) as client:
            # Lists all of them first, because their owners may open new ones at once.
            pages = [_call(client, LIST_SESSIONS)]
            while pages[-1].more:
                pages.append(_call(client, LIST_SESSIONS, after=pages[-1].sessions[-1].session_id))
            ids = [session.session_id for page in pages for session in page.sessions]
            for session_id in ids:
                with suppress(SessionExpired):
                    _call(client, END_SESSION, session_id=session_id)
        return len(ids)

    def close(self) -> None:
        """Closes the clients, and stops the server."""
        self._resources.close()

    def _stop(self) -> None:
        self._process.terminate()  # closing its input is not enough if this process has forked
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(STOP_TIMEOUT)
        self._process.kill()

    def __enter__(self) -> Server:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _call(client: Client, method: Method, **fields: Any) -> Message:
    """Makes a call that Channels do not carry."""
    context = client._core._calls.context
    with closing(run(Stream.open(context, method, context.timeout))) as stream:
        stream.send(method.request(**fields), is_last=True)
        return run(stream.receive_within(context.timeout))
