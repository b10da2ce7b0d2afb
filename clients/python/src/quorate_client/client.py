"""`Client`: access to an ensemble."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from typing import Any, ClassVar, ParamSpec, TypeVar, overload

from quorate_client import environment
from quorate_client.address import DEFAULT_ADDRESS, Address
from quorate_client.calls import DEFAULT_TIMEOUT, Calls, Context
from quorate_client.connections import Connections
from quorate_client.credentials import Credentials, TokenSource
from quorate_client.errors import QuorateError
from quorate_client.observed_state import ObservedState
from quorate_client.recipes.cache import CachedValue, CachedZnodes
from quorate_client.recipes.candidate import Candidate
from quorate_client.recipes.leader import Leader, Leaders, ask
from quorate_client.recipes.services import Services
from quorate_client.resource import Opening
from quorate_client.runtime import Runtime
from quorate_client.runtime.event_loop import EventLoop
from quorate_client.session import Session, open_session
from quorate_client.token_file import TokenFile
from quorate_client.transport.tls import Pem, Tls
from quorate_client.znodes import Znodes

P = ParamSpec("P")
T = TypeVar("T")


class Client(Znodes):
    """Access to an ensemble. A client of `quorate_client` is for any number of threads, and a client of
    `quorate_client.aio` for one event loop at a time.

    The client connects on first use, to one server at a time, and continues with another one if that server fails. It
    repeats reads, and also writes, which the servers recognize by an id. Concurrent calls take effect in any order.

    - `addresses`: `host:port` of the servers, as a list or with commas between them. `https://` turns TLS on, and so do
      `ca` and `cert`.
    - `token`: authenticates the caller. Text, or a function, which the client calls in a thread of its own: every
      minute, and when a server rejects the token.
    - `token_file`: a file with the token, which is read at the same times. If that fails, the last token stays.
    - `password`: `(name, password)` in place of a token, for ACLs of the scheme `digest`.
    - `tenant`: whose znodes to use, for callers that may choose one.
    - `ca`, `cert`, `key`: PEM files or their content as bytes: the CA of the servers, and this client's certificate.
      Files are read again for each connection. Without `ca`, servers are verified by the CAs of the system.
    - `server_name`: the name in the servers' certificates, if it differs from the host in the address.
    - `timeout`: time limit of calls in seconds.
    - `fail_fast`: calls fail as soon as no server can be reached, instead of after their timeout.
    - `allow_stale_start`: caches and lists of instances start without a quorum, from the state of one server, which may
      be old. Their `health` is stale until there is a quorum.
    - `require_access`: their start fails if you may not read their znode. With `False`, they are stale until you may.
    """

    _runtime_type: ClassVar[type[Runtime]] = EventLoop

    def __init__(
        self,
        addresses: str | Iterable[str] = DEFAULT_ADDRESS,
        *,
        token: TokenSource | None = None,
        token_file: str | os.PathLike[str] | None = None,
        password: tuple[str, str] | None = None,
        tenant: str | None = None,
        ca: Pem | None = None,
        cert: Pem | None = None,
        key: Pem | None = None,
        server_name: str | None = None,
        timeout: float = DEFAULT_TIMEOUT,
        fail_fast: bool = False,
        allow_stale_start: bool = False,
        require_access: bool = True,
    ) -> None:
        if sum(given is not None for given in (token, token_file, password)) > 1:
            raise QuorateError("BAD_ARGUMENTS", "give only one of `token`, `token_file` and `password`")
        if token_file is not None:
            token = TokenFile(token_file, "`token_file`")
        parsed = Address.parse_all(addresses, default_tls=ca is not None or cert is not None)
        if not parsed:
            raise QuorateError("BAD_ARGUMENTS", "the client needs the address of a server")
        # Without TLS, neither is used.
        if (cert is None) != (key is None) and any(address.has_tls for address in parsed):
            raise QuorateError("BAD_ARGUMENTS", "a client certificate needs both `cert` and `key`")
        runtime, observed = self._runtime_type(), ObservedState()
        tls = Tls(ca, cert, key, server_name)
        connections = Connections(runtime, parsed, tls, observed)
        credentials = Credentials(runtime, token, tenant, password)
        settings = timeout, fail_fast, allow_stale_start, require_access
        super().__init__(Calls(Context(runtime, connections, credentials, observed, *settings)))

    @classmethod
    def from_env(cls: Callable[P, T], /, *args: P.args, **options: P.kwargs) -> T:
        """Creates a client from the variables of the command line. Arguments are those of `Client`, and win over them.

        The variables are QUORATE_SERVER, QUORATE_CA, QUORATE_CERT, QUORATE_KEY, QUORATE_SERVER_NAME, QUORATE_TENANT,
        and the first of QUORATE_PASSWORD_FILE, QUORATE_TOKEN_FILE and QUORATE_TOKEN. An empty one counts as unset.
        """
        create: Callable[..., T] = cls
        return create(**environment.complete(*args, **options))

    def session(self, timeout: float = 10) -> Opening[Session]:
        """Opens a session. The end of `with` closes it, deletes its ephemeral znodes and releases its locks.

        If this process fails, the session ends after `timeout` seconds. The ensemble grants 1 s to 300 s.
        """
        return Opening(open_session(self._calls, timeout))

    def candidate(self, path: str, *, data: bytes | None = None, timeout: float = 10) -> Candidate:
        """Returns a candidate for the election on a path. It stands, again and again, during its `run`.

        Others can read `data` with `leader`. `timeout` is that of its sessions.
        """
        return Candidate(self._calls, path, data, timeout)

    async def lock_holders(self, path: str, *, timeout: float | None = None) -> list[Leader]:
        """Returns who holds a lock: nobody, one holder, or the first 1,000 of a shared lock."""
        return await ask(self._calls.context, path, timeout)

    async def leader(self, path: str, *, timeout: float | None = None) -> Leader | None:
        """Returns who leads the election of `Session.lead` on a path; `None` if nobody does."""
        return next(iter(await self.lock_holders(path, timeout=timeout)), None)

    def follow_leader(self, path: str) -> Leaders:
        """Iterates over the leaders, beginning with the present one; `None` means that nobody leads.

        A leader of only some milliseconds may be skipped. After its first item, the iteration outlasts all failures,
        which its `health` shows. It fails with `CLOSED` when the client is closed.
        """
        return Leaders(self._calls.context, path)

    def services(self, path: str) -> Services:
        """Returns the services below a path, for registration and discovery."""
        return Services(self, self._calls, path)

    @overload
    def cache(self, path: str, *, start_timeout: float | None = None) -> Opening[CachedValue[bytes]]: ...
    @overload
    def cache(
        self, path: str, decode: Callable[[bytes], T], *, start_timeout: float | None = None
    ) -> Opening[CachedValue[T]]: ...
    def cache(
        self, path: str, decode: Callable[[bytes], Any] = bytes, *, start_timeout: float | None = None
    ) -> Opening[CachedValue[Any]]:
        """Keeps a value in memory during `with`, for example a setting: `client.cache("/limit", int)`.

        If `decode` raises an exception for new data, the cache keeps the last valid value. The call waits for the
        servers, by default without a limit. After `start_timeout` seconds, it raises the reason of the wait.
        """
        return Opening(CachedValue(self._calls, path, decode).start(start_timeout))

    def cache_children(self, path: str, *, start_timeout: float | None = None) -> Opening[CachedZnodes]:
        """Keeps the children of a znode in memory during `with`, as a mapping by name."""
        return Opening(CachedZnodes(self._calls, path, only_children=True).start(start_timeout))

    def cache_tree(self, path: str, *, start_timeout: float | None = None) -> Opening[CachedZnodes]:
        """Keeps a znode and its descendants in memory during `with`, as a mapping by path."""
        return Opening(CachedZnodes(self._calls, path, only_children=False).start(start_timeout))

    async def close(self) -> None:
        """Closes the sessions of this client, and ends its watches and caches. Takes at most 2 s."""
        await self._calls.context.close()
