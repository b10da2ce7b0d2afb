"""Writes whose first attempt is in doubt, and whose second attempt is refused."""

import grpc
import pytest
from fake_server import SESSION_HANDLERS, abort, reply

from quorate_client import Client, NodeExists, messages


def in_turn(*handlers):
    """Returns a handler that uses these handlers one after the other, and then keeps the last one."""
    rest = list(handlers)
    return lambda request, context: (rest.pop(0) if len(rest) > 1 else rest[0])(request, context)


def fail(reason):
    """`UNAVAILABLE` leaves a write in doubt."""
    return lambda request, context: abort(context, grpc.StatusCode.UNKNOWN, reason)


def succeed(method, **fields):
    return lambda request, context: reply(method, **fields)


def test_failed_transaction_stays_in_doubt(start_fake):
    refuse = succeed(messages.MULTI, results=[{"error": {"reason": "ERROR_REASON_NODE_EXISTS"}}])
    server = start_fake({messages.MULTI: in_turn(fail("UNAVAILABLE"), refuse)})
    with Client(server.address) as client:
        for is_repeated in (True, False):
            with pytest.raises(NodeExists) as raised, client.transaction() as change:
                change.create("/a")
            assert raised.value.maybe_applied == is_repeated


def test_update_repeats_only_a_write_that_cannot_take_effect_later(start_fake):
    handlers = {
        messages.GET: in_turn(fail("NO_NODE"), succeed(messages.GET, stat={"mzxid": 5})),
        messages.CREATE: in_turn(fail("UNAVAILABLE"), fail("NODE_EXISTS")),
        messages.SET_DATA: in_turn(fail("UNAVAILABLE"), fail("BAD_VERSION"), succeed(messages.SET_DATA)),
    }
    with Client(start_fake(handlers).address) as client:
        with pytest.raises(NodeExists) as raised:
            client.update("/a", lambda data: b"x")
        assert raised.value.maybe_applied
        assert client.update("/a", lambda data: b"x").data == b"x"


def test_contender_finds_the_znode_of_a_delayed_attempt(start_fake):
    def list_delayed(request, context):
        name = server.requests[1].path.removeprefix("/lock/") + "0000000001"
        return reply(messages.LIST_CHILDREN, children=[{"name": name}])

    handlers = {
        messages.CREATE: in_turn(fail("UNAVAILABLE"), fail("NO_PARENT"), succeed(messages.CREATE)),
        messages.DELETE: succeed(messages.DELETE),
        messages.LIST_CHILDREN: list_delayed,
        messages.GET: succeed(messages.GET, stat={"czxid": 5}),
    }
    server = start_fake({**SESSION_HANDLERS, **handlers})
    with Client(server.address) as client, client.session() as session, session.lock("/lock") as lock:
        assert lock.token == 5
