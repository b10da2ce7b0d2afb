"""`contender.py ADDRESSES`: prints a line once it has a session, waits for the end of its input, takes kazoo's lock
`/lock`, and exits."""

import sys

from kazoo.client import KazooClient

client = KazooClient(sys.argv[1], timeout=40, randomize_hosts=False)
client.start()
# kazoo numbers the requests of each connection from 1. If both creates had the same number, ZooKeeper would answer the
# second with the first znode, and the other znode would block the lock only after its release.
client.exists("/")
print("connected", flush=True)
sys.stdin.read()
assert client.Lock("/lock").acquire()
client.stop()
