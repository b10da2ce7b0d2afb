"""Uses a client from many greenlets. Like a worker of gunicorn, it imports the client before gevent's patches."""

import sys

import gevent
import limits
from gevent import monkey

from quorate_client import Client

monkey.patch_all(ssl=False)
limits.lengthen()


def increment(client):
    with client.session() as session, session.lock("/greenlets/lock"):
        count = int(session.get("/greenlets").data)
        gevent.sleep(0)
        return session.set("/greenlets", b"%d" % (count + 1)).mzxid


with Client(sys.argv[1]) as client:
    client.create("/greenlets", b"0")
    with client.cache("/greenlets", int) as cached:
        greenlets = [gevent.spawn(increment, client) for _ in range(8)]
        cached.wait_for(max(greenlet.get() for greenlet in greenlets))
        assert cached.value == 8
