"""A client with TLS that keeps its session during a takeover: `tls_client.py ADDRESS CA CERT KEY`.

It prints `ready` when it has a session, and checks the session when standard input ends.
"""

import sys

from kazoo.client import KazooClient

address, ca, cert, key = sys.argv[1:]
client = KazooClient(address, timeout=30, use_ssl=True, ca=ca, certfile=cert, keyfile=key)
client.start(timeout=30)
session = client.client_id
client.create("/member", ephemeral=True)
print("ready", flush=True)
sys.stdin.read()
assert client.retry(client.set, "/member", b"of Quorate").ephemeralOwner == session[0]
assert client.client_id == session
client.stop()
