"""Two clients hold locks with a token that expires. One gets a new token after that, the other loses its lock.

Arguments: the server, the token that expires, and one that stays valid.
"""

import queue
import sys

from kazoo.client import KazooClient

hosts, expiring, valid = sys.argv[1:]


def connect(token):
    client = KazooClient(hosts, timeout=9, auth_data=[("jwt", token)])
    client.start()
    states = queue.SimpleQueue()
    client.add_listener(states.put)
    return client, states


(lapsed, _), (renewed, states), (waiter, _) = connect(expiring), connect(expiring), connect(valid)
assert lapsed.Lock("/lapsed").acquire() and renewed.Lock("/renewed").acquire()
assert [states.get(), states.get()] == ["SUSPENDED", "CONNECTED"]
renewed.add_auth("jwt", valid)
assert waiter.Lock("/lapsed").acquire()
assert renewed.get_children("/renewed") and states.empty()
