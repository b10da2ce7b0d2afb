"""Closes a client at the end of the interpreter, where Python 3.12 starts no threads."""

import atexit
import sys
import threading

from quorate_client import Client, calls, credentials


def refuse(thread):
    raise RuntimeError("can't create new thread at interpreter shutdown")


calls.CLOSE_TIMEOUT = 20  # for slow machines
credentials.REREAD_INTERVAL = 0
client = Client(sys.argv[1], token=lambda: "secret")
atexit.register(client.close)
atexit.register(setattr, threading.Thread, "start", refuse)
for _ in range(2):
    client.session(300)
