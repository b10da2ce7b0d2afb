"""Forks while a client is busy. With a second argument, gevent replaces the threads."""

import sys

if sys.argv[2:]:
    from gevent import monkey

    monkey.patch_all()

import multiprocessing
import os
import threading
import warnings

import limits

from quorate_client import Client, QuorateError

limits.lengthen()
warnings.filterwarnings("ignore", ".*use of fork.*")
ADDRESSES, ROOT = sys.argv[1], f"/forks-{os.getpid()}"

client = Client(ADDRESSES)
client.create(ROOT, b"0")
session, value, tree = client.session(), client.cache(ROOT), client.cache_tree(ROOT)
watch = client.watch(ROOT, recursive=True, initial=True)
next(watch)
is_over = threading.Event()


def write_until_over():
    while not is_over.is_set():
        session.set(ROOT, b"1")


def work_in_child(_):
    inherited = [
        lambda: client.get(ROOT),
        lambda: session.set(ROOT, b"child"),
        client.session,
        lambda: next(watch),
        lambda: value.value,
        lambda: value.wait_for(1),
        lambda: next(value.changes()),
        lambda: tree[ROOT],
        lambda: len(tree),
        lambda: list(tree),
    ]
    reasons = []
    for use in inherited:
        try:
            use()
        except QuorateError as error:
            reasons.append(error.reason)
    assert (reasons, session.state) == (["CLOSED"] * len(inherited), "LOST"), reasons
    for resource in (watch, value, session, client):
        resource.close()
    with Client(ADDRESSES) as own, own.session() as own_session, own_session.lock(f"{ROOT}-lock") as lock:
        return lock.token


writer = threading.Thread(target=write_until_over, daemon=True)
writer.start()
for number in range(4):
    child = os.fork()
    if child == 0:
        is_over.set()  # a greenlet continues in the child
        work_in_child(number)
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0
if not sys.argv[2:]:
    with multiprocessing.get_context("fork").Pool(4, maxtasksperchild=1) as pool:
        assert len(set(pool.map(work_in_child, range(8), chunksize=1))) == 8
is_over.set()
writer.join()

value.wait_for(session.set(ROOT, b"parent").mzxid)
assert (value.value, session.state) == (b"parent", "CONNECTED"), "the children have disturbed the connection"
client.close()
