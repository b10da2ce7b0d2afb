"""A client that keeps its session while Quorate replaces ZooKeeper: `migration.py ADDRESS`.

It prints `ready` when ZooKeeper can be stopped. Then it waits for a line on standard input, which the test writes when
Quorate serves."""

import sys
import threading

from kazoo.client import KazooClient, KazooState

client = KazooClient(sys.argv[1], timeout=30)
states = []
client.add_listener(states.append)
client.start()
session, password = client.client_id
client.ensure_path("/members")
member = client.create("/members/m-", b"here", ephemeral=True, sequence=True)
client.create("/config", b"of ZooKeeper")
received, changed = [], threading.Event()


@client.DataWatch("/config")
def watch(data, stat):
    received.append(data)
    if data == b"of Quorate":
        changed.set()


lock = client.Lock("/lock", "client")
lock.acquire()
print("ready", flush=True)

sys.stdin.readline()
# `retry` repeats the request until the client has reconnected.
data, stat = client.retry(client.get, member)
assert (data, stat.ephemeralOwner) == (b"here", session), f"the ephemeral znode has changed: {data}, {stat}"
assert client.client_id == (session, password), f"the session has changed: {client.client_id}"
assert KazooState.LOST not in states, f"the session was lost: {states}"
assert states[-2:] == [KazooState.SUSPENDED, KazooState.CONNECTED], f"unexpected connection states: {states}"
assert client.Lock("/lock").contenders() == ["client"], "the client has lost its lock"
lock.release()
client.set("/config", b"of Quorate")
assert changed.wait(120), f"the watch reports only {received}"
next_member = client.create("/members/m-", b"here", ephemeral=True, sequence=True)
assert next_member > member, f"{next_member} was created after {member}"
client.stop()
