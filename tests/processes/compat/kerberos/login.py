"""Logs in with the tickets in the cache, and creates a znode for its user: `login.py ADDRESS PATH`."""

import sys

from kazoo.client import KazooClient
from kazoo.security import CREATOR_ALL_ACL

address, path = sys.argv[1:]
client = KazooClient(address, sasl_options={"mechanism": "GSSAPI", "service": "zookeeper"})
client.start(timeout=30)
client.create(path, acl=CREATOR_ALL_ACL)
for entry in client.get_acls(path)[0]:
    print(f"{entry.id.scheme}:{entry.id.id}")
client.stop()
