"""Increments `/count` INCREMENTS times, each time under a lock that clients of other libraries use at the same time:
`shared_lock.py ADDRESS LOCK INCREMENTS`."""

import sys

from kazoo.client import KazooClient

address, lock_path, increments = sys.argv[1:]
client = KazooClient(address, timeout=30)
client.start()
# The other libraries create znodes below LOCK whose names contain `-lock-`.
lock = client.Lock(lock_path, extra_lock_patterns=["-lock-"])
for _ in range(int(increments)):
    with lock:
        # `/inside` exists only while the lock is held, so a second holder of the lock fails to create it.
        client.create("/inside", ephemeral=True)
        count, _ = client.get("/count")
        client.set("/count", str(int(count) + 1).encode())
        client.delete("/inside")
client.stop()
