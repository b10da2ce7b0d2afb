"""Closes a client at the end of the interpreter, where Python 3.12 starts no threads."""

import atexit
import sys
import threading

import limits

from quorate_client import Client, credentials


def refuse(thread):
    raise RuntimeError("can't create new thread at interpreter shutdown")


limits.lengthen()
credentials.REREAD_INTERVAL = 0
client = Client(sys.argv[1], token=lambda: "secret")
atexit.register(client.close)
atexit.register(setattr, threading.Thread, "start", refuse)
for _ in range(2):
    client.session()
