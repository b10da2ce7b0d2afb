"""The client for threads.

Each class runs the coroutines of the class with the same name in `quorate_client.aio`, in a runtime whose waits block.
"""

from __future__ import annotations

from collections.abc import Callable, ItemsView, Iterator, Mapping, ValuesView
from typing import Any, ParamSpec, TypeVar, overload

from quorate_client import aio, environment, resource, znodes
from quorate_client.model import Stat, Znode
from quorate_client.recipes import cache
from quorate_client.runtime.blocking import Blocking, Resource, call, iterate, open_as, open_now, same_parameters, wrap
from quorate_client.runtime.threads import Threads, run
from quorate_client.session_state import State
from quorate_client.transaction import Changes
from quorate_client.watch_state import Event

P = ParamSpec("P")
T = TypeVar("T")
R_co = TypeVar("R_co", bound=resource.Resource, covariant=True)
C_co = TypeVar("C_co", bound=cache.Cache, covariant=True)
Self = TypeVar("Self", bound="Cache[Any]")


class Health(Blocking[aio.Health]):
    __doc__ = aio.Health.__doc__

    states = iterate(aio.Health.states)

    @property
    def stale(self) -> aio.Stale | None:
        """`None` while it is current."""
        return self._core.stale

    @property
    def invalid(self) -> Exception | None:
        """Why a cache cannot decode the present data, and keeps its last valid value. That does not make it stale."""
        return self._core.invalid


class Leaders(Blocking[aio.Leaders]):
    __doc__ = aio.Leaders.__doc__

    close = call(aio.Leaders.aclose)

    @property
    def health(self) -> Health:
        return Health(self._core.health)

    def __iter__(self) -> Leaders:
        return self

    def __next__(self) -> aio.Leader | None:
        try:
            return run(self._core.__anext__())
        except StopAsyncIteration:
            raise StopIteration from None


class Watch(Resource[aio.Watch]):
    __doc__ = aio.Watch.__doc__

    @property
    def health(self) -> Health:
        return Health(self._core.health)

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> Event:
        try:
            return run(self._core.__anext__())
        except StopAsyncIteration:
            raise StopIteration from None


class Transaction(Changes):
    """Collects changes, and applies them together at the end of `with`: see `Client.transaction`."""

    def __init__(self, core: aio.Transaction) -> None:
        super().__init__(core.calls, core.timeout)

    def commit(self) -> list[Znode | Stat | None]:
        """Applies all changes, and returns `results`. Another call applies them again.

        The end of `with` does this, unless the block has done it after the last change or raises an exception.
        """
        return run(self.apply())

    def __enter__(self) -> Transaction:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is None and not self.is_sent:
            self.commit()


class Znodes(Resource[R_co]):
    create = call(znodes.Znodes.create)
    get = call(znodes.Znodes.get)
    get_many = call(znodes.Znodes.get_many)
    exists = call(znodes.Znodes.exists)
    set = call(znodes.Znodes.set)
    update = call(znodes.Znodes.update)
    delete = call(znodes.Znodes.delete)
    children = iterate(znodes.Znodes.children)
    tree = iterate(znodes.Znodes.tree)
    count = call(znodes.Znodes.count)
    get_acl = call(znodes.Znodes.get_acl)
    set_acl = call(znodes.Znodes.set_acl)
    check_access = call(znodes.Znodes.check_access)
    sync = call(znodes.Znodes.sync)
    transaction = wrap(Transaction, znodes.Znodes.transaction)
    watch = wrap(Watch, znodes.Znodes.watch)


class Lock(Resource[aio.Lock]):
    __doc__ = aio.Lock.__doc__

    release = call(aio.Lock.release)
    wait_until_lost = call(aio.Lock.wait_until_lost)

    @property
    def path(self) -> str:
        return self._core.path

    @property
    def token(self) -> int:
        return self._core.token

    @property
    def is_held(self) -> bool:
        return self._core.is_held


class Session(Znodes[aio.Session]):
    __doc__ = aio.Session.__doc__

    states = iterate(aio.Session.states)
    ephemerals = call(aio.Session.ephemerals)
    lock = open_as(Lock, aio.Session.lock)
    shared_lock = open_as(Lock, aio.Session.shared_lock)

    @property
    def id(self) -> int:
        return self._core.id

    @property
    def timeout(self) -> float:
        return self._core.timeout

    @property
    def state(self) -> State:
        return self._core.state

    @property
    def remaining(self) -> float:
        return self._core.remaining

    @property
    def has_ended(self) -> bool:
        return self._core.has_ended

    def lead(self, path: str, work: Callable[[Lock], T], *, data: bytes | None = None) -> T:
        """Waits for leadership, runs `work(leadership)`, and gives leadership up. Returns the result of `work`.

        A thread cannot be cancelled: `work` has to check `leadership.is_held`. If leadership was lost meanwhile, the
        call fails with the reason.
        """
        with self.lock(path, data=data) as leadership:
            return work(leadership)


class Candidate(Resource[aio.Candidate]):
    __doc__ = aio.Candidate.__doc__

    @property
    def last_error(self) -> aio.QuorateError | None:
        """Why it last had to stand again; `None` at first, and if its work had returned."""
        return self._core.last_error

    def run(self, lead: Callable[[Lock], object]) -> None:
        """Calls `lead(leadership)` in this thread after each election. It has to return when `is_held` is false.

        Returns after `close`. Raises an exception of `lead` while it still led, or an error that waiting cannot mend.
        """

        async def work(leadership: aio.Lock) -> None:
            lead(Lock(leadership))

        run(self._core._run(work))


class Cache(Resource[C_co]):
    wait_for = call(cache.Cache.wait_for)
    _changes = iterate(cache.Cache.changes)

    @property
    def health(self) -> Health:
        return Health(self._core.health)

    def changes(self: Self) -> Iterator[Self]:
        """Iterates over the changes, beginning with the present state. Each item is the cache itself.

        A slow reader gets only the latest state.
        """
        return (self for _ in self._changes())


class CachedValue(Cache[aio.CachedValue[T]]):
    __doc__ = aio.CachedValue.__doc__

    @property
    def value(self) -> T | None:
        return self._core.value

    @property
    def problem(self) -> Exception | None:
        return self._core.problem


class CachedZnodes(Cache[aio.CachedZnodes], Mapping[str, Znode]):
    __doc__ = aio.CachedZnodes.__doc__

    def __getitem__(self, key: str) -> Znode:
        return self._core[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self._core)

    def __len__(self) -> int:
        return len(self._core)

    def items(self) -> ItemsView[str, Znode]:
        return self._core.items()

    def values(self) -> ValuesView[Znode]:
        return self._core.values()


class Instances(CachedZnodes):
    __doc__ = aio.Instances.__doc__

    _core: aio.Instances

    def pick(self) -> Znode | None:
        """Returns a random instance; `None` if there is none."""
        return self._core.pick()


class Registration(Resource[aio.Registration]):
    __doc__ = aio.Registration.__doc__

    @property
    def health(self) -> Health:
        return Health(self._core.health)

    @property
    def path(self) -> str:
        return self._core.path


class Services(Blocking[aio.Services]):
    __doc__ = aio.Services.__doc__

    register = open_as(Registration, aio.Services.register)
    follow = open_as(Instances, aio.Services.follow)
    names = call(aio.Services.names)


class _Core(aio.Client):
    _runtime_type = Threads


class Client(Znodes[aio.Client]):
    __doc__ = aio.Client.__doc__

    @same_parameters(_Core)
    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(_Core(*args, **kwargs))

    @classmethod
    def from_env(cls: Callable[P, T], /, *args: P.args, **options: P.kwargs) -> T:
        """Creates a client from the variables of the command line: see `quorate_client.aio.Client.from_env`."""
        create: Callable[..., T] = cls
        return create(**environment.complete(*args, **options))

    session = open_as(Session, aio.Client.session)
    candidate = wrap(Candidate, aio.Client.candidate)
    lock_holders = call(aio.Client.lock_holders)
    leader = call(aio.Client.leader)
    follow_leader = wrap(Leaders, aio.Client.follow_leader)
    services = wrap(Services, aio.Client.services)
    cache_children = open_as(CachedZnodes, aio.Client.cache_children)
    cache_tree = open_as(CachedZnodes, aio.Client.cache_tree)

    @overload
    def cache(self, path: str, *, start_timeout: float | None = None) -> CachedValue[bytes]: ...
    @overload
    def cache(
        self, path: str, decode: Callable[[bytes], T], *, start_timeout: float | None = None
    ) -> CachedValue[T]: ...
    def cache(
        self, path: str, decode: Callable[[bytes], Any] = bytes, *, start_timeout: float | None = None
    ) -> CachedValue[Any]:
        """Keeps a value in memory during `with`, for example a setting: `client.cache("/limit", int)`.

        If `decode` raises an exception for new data, the cache keeps the last valid value. The call waits for the
        servers, by default without a limit. After `start_timeout` seconds, it raises the reason of the wait.
        """
        return CachedValue(open_now(self._core.cache(path, decode, start_timeout=start_timeout)))
