#!/usr/bin/env python3
"""The program `contender` for the HTTP API: see `docs/developing/client-libraries.md`.

usage: http_contender.py URLS

It does what the manual tells a program without a library to do. It repeats a failed request at the next URL, resumes
event streams, and counts the timeout of a session from the time at which it sent a keep-alive.
"""

import itertools
import json
import os
import random
import ssl
import sys
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Any
from urllib.parse import urlsplit

URLS = [urlsplit(url) for url in sys.argv[1].split(",")]
TLS = ssl.create_default_context(cafile=os.environ["CA_FILE"])

# The times after which a silent server is given up. A gateway answers within 10 s, and an event stream has a line
# every 10 s. A large request waits in the buffers of the kernel, where this program cannot see it move.
SILENCE_SECONDS = 3 if URLS[0].scheme == "https" else 15
UPLOAD_SILENCE_SECONDS = 15
STREAM_SILENCE_SECONDS = 20

CALL_SECONDS = 10
SESSION_SECONDS = 10
RETRY_PAUSE_SECONDS_MAX = 0.5
LOCK_WAIT_SECONDS = 5
DAWDLER_PAUSE_SECONDS = 15
CROWD_PAUSE_SECONDS = 5

NETWORK_ERRORS = (OSError, HTTPException)

output_lock = threading.Lock()
# The index of the URL that has answered last.
preferred = 0


class CallError(Exception):
    """A request has failed for good. The argument is the reason."""


def write(**line: Any) -> None:
    with output_lock:
        print(json.dumps(line), flush=True)


def pause_before_retry() -> None:
    """With a fixed pause, a proxy that takes its servers in turn could choose the same one for each attempt."""
    time.sleep(random.uniform(0, RETRY_PAUSE_SECONDS_MAX))


def in_background(function: Callable[..., object], *arguments: Any, **named: Any) -> None:
    threading.Thread(target=function, args=arguments, kwargs=named, daemon=True).start()


@contextmanager
def send(
    index: int, method: str, target: str, headers: dict[str, str], silence: float, body: bytes = b""
) -> Iterator[HTTPResponse]:
    url = URLS[index % len(URLS)]
    if url.scheme == "https":
        connection: HTTPConnection = HTTPSConnection(url.netloc, timeout=SILENCE_SECONDS, context=TLS)
    else:
        connection = HTTPConnection(url.netloc, timeout=SILENCE_SECONDS)
    try:
        connection.connect()
        connection.sock.settimeout(silence)
        connection.request(method, url.path + target, body or None, headers)
        yield connection.getresponse()
    finally:
        connection.close()


def call(
    method: str,
    target: str,
    headers: dict[str, str],
    body: bytes = b"",
    seconds: float = CALL_SECONDS,
    silence: float = SILENCE_SECONDS,
) -> bytes:
    """Sends a request until a server answers it."""
    global preferred
    began = time.monotonic()
    for attempt, index in enumerate(itertools.count(preferred)):
        if attempt > 0 and "Idempotency-Key" in headers and "Quorate-Session" not in headers:
            headers["Quorate-In-Doubt-Ms"] = str(int((time.monotonic() - began) * 1000))
        with suppress(*NETWORK_ERRORS), send(index, method, target, headers, silence, body) as response:
            content = response.read()
            if response.status < 300:
                preferred = index % len(URLS)
                return content
            if response.status < 500 and response.status != 429:
                problem = json.loads(content)
                raise CallError(problem.get("name") or problem["code"])
        if time.monotonic() - began > seconds:
            break
        pause_before_retry()
    raise CallError("TIMEOUT")


class Session:
    def __init__(self, seconds: int) -> None:
        self.seconds = seconds
        self.alive_until = time.monotonic() + seconds
        opened = json.loads(call("POST", "/v1/sessions", {}, b'{"timeout_ms": %d}' % (seconds * 1000)))
        self.target = f"/v1/sessions/{opened['session_id']}"
        self.headers = {"Quorate-Session": opened["session_id"], "Quorate-Session-Secret": opened["secret"]}
        self.is_closed = False
        in_background(self.keep_alive)

    def is_alive(self) -> bool:
        return time.monotonic() < self.alive_until and not self.is_closed

    def keep_alive(self) -> None:
        """Sends each keep-alive to the next URL, and does not wait for the reply to the last one."""
        for index in itertools.count():
            in_background(self.touch, index)
            time.sleep(self.seconds * random.uniform(0.04, 0.12))
            if not self.is_alive():
                return

    def touch(self, index: int) -> None:
        sent_at = time.monotonic()
        target = f"{self.target}/keepalive"
        with suppress(*NETWORK_ERRORS), send(index, "POST", target, self.headers, self.seconds) as response:
            if response.status == 200 and self.is_alive():
                self.alive_until = max(self.alive_until, sent_at + self.seconds)

    def close(self) -> None:
        self.is_closed = True
        with suppress(CallError):  # the session then expires
            call("DELETE", self.target, self.headers)


def hold(path: str) -> None:
    session = Session(int(path.split("/")[1]))
    target = f"/v1/locks{path}?wait={LOCK_WAIT_SECONDS}s&keep_place=true"
    headers = session.headers | {"Idempotency-Key": "1"}
    while session.is_alive():
        try:
            call("POST", target, headers, silence=LOCK_WAIT_SECONDS + SILENCE_SECONDS)
        except CallError as error:
            if error.args[0] not in ("LOCK_HELD", "TIMEOUT"):
                raise
            continue
        write(path=path, shows="held")
        break
    while session.is_alive():
        time.sleep(0.05)
    raise CallError("LOST")


def subscribe(path: str, parameters: str) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yields the type and the data of each event, from one stream after another."""
    headers = {"Accept": "text/event-stream"}
    target = f"/v1/watch?path={path}&initial=true&data=true{parameters}"
    for index in itertools.count(preferred):
        with suppress(*NETWORK_ERRORS), send(index, "GET", target, headers, STREAM_SILENCE_SECONDS) as response:
            fields: dict[str, str] = {}
            while response.status == 200 and (line := response.readline().decode()).endswith("\n"):
                name, _, value = line.rstrip("\n").partition(": ")
                fields[name] = value
                if line == "\n":
                    if "id" in fields:
                        headers["Last-Event-ID"] = fields["id"]
                    if "data" in fields:
                        yield fields.get("event", ""), json.loads(fields["data"])
                    fields = {}
        write(path=path, stale="the stream has ended")
        pause_before_retry()


def cache(path: str) -> None:
    for kind, event in subscribe(path, ""):
        if kind in ("created", "changed"):
            write(path=path, shows=event["data"])
            write(path=path, stale=None)


def count_children(path: str, pause: float) -> None:
    children: set[str] = set()
    for kind, event in subscribe(path, "&recursive=true"):
        if kind == "reset":
            children.clear()
        if kind == "created" and event["path"] != path:
            children.add(event["path"])
        write(path=path, shows=str(len(children)))
        time.sleep(pause)
        pause = 0


def consume(kind: str, path: str) -> None:
    try:
        if kind in ("worker", "waiter"):
            hold(path)
        elif kind == "cache":
            cache(path)
        else:
            count_children(path, DAWDLER_PAUSE_SECONDS if kind == "dawdler" else 0)
    except CallError as error:
        write(path=path, ended=error.args[0])


@contextmanager
def reporting(path: str) -> Iterator[None]:
    try:
        yield
        write(path=path, error=None)
    except CallError as error:
        write(path=path, error=error.args[0], maybe_applied=True)


def read(path: str, seconds: int) -> None:
    with reporting(path):
        call("GET", f"/v1/znodes{path}", {}, seconds=seconds)


def append(path: str, seconds: int, size: int) -> None:
    headers = {"Idempotency-Key": str(uuid.uuid4())}
    silence = UPLOAD_SILENCE_SECONDS if size > 0 else SILENCE_SECONDS
    with reporting(path):
        call("POST", f"/v1/znodes{path}?mode=sequential", headers, b"x" * size, seconds, silence)


def pipeline(paths: list[str]) -> None:
    """Makes one write after the other, because HTTP has no order. A write that has failed ends the round."""
    remaining = list(paths)
    try:
        session = Session(SESSION_SECONDS)
        for key, path in enumerate(paths, start=1):
            call("POST", f"/v1/znodes{path}?mode=sequential", session.headers | {"Idempotency-Key": str(key)})
            write(path=remaining.pop(0), error=None)
        session.close()
    except CallError as error:
        for path in remaining:
            write(path=path, error=error.args[0], maybe_applied=True)


def crowd(path: str, count: int) -> None:
    def keep_writing() -> None:
        while True:
            with suppress(CallError):  # only the load matters
                call("PUT", f"/v1/znodes{path}", {})
            time.sleep(CROWD_PAUSE_SECONDS)

    for _ in range(count):
        in_background(keep_writing)
    write(path=path, error=None)


OPERATIONS: dict[str, Callable[..., None]] = {
    "ping": write,
    "consume": consume,
    "read": read,
    "append": append,
    "pipeline": pipeline,
    "crowd": crowd,
}

for input_line in sys.stdin:
    operation = json.loads(input_line)
    in_background(OPERATIONS[operation.pop("op")], **operation)
