"""`try_lock.py ADDRESS`: for each line `KIND PATH` of the input, asks for a lock of kazoo without waiting, and prints
whether it holds the lock. Keeps all locks until the input ends."""

import sys

from kazoo.client import KazooClient

client = KazooClient(sys.argv[1], timeout=30)
client.start()
for line in sys.stdin:
    kind, path = line.split()
    print(str(getattr(client, kind)(path).acquire(blocking=False)).lower(), flush=True)
