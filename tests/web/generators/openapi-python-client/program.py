"""Uses the client of openapi-python-client. Argument: the URL of a server."""

import sys

from quorate_client.api.locks import acquire_lock, get_lock, release_lock
from quorate_client.api.watch import watch
from quorate_client.api.znodes import get_znode, put_znode
from quorate_client.models import Encoding, ZnodeData

from quorate_client import Client

client = Client(base_url=sys.argv[1])

put_znode.sync("app/color", client=client, body=ZnodeData(data="grün"), parents=True)
assert get_znode.sync("app/color", client=client).data == "grün"
start = watch.sync(client=client, path=["/app/color"], initial=True)

put_znode.sync("app/color", client=client, body=ZnodeData(data="/wA=", encoding=Encoding.BASE64))
read = get_znode.sync("app/color", client=client)
assert (read.encoding, read.data, read.stat.data_length) == ("base64", "/wA=", 2), read
event = watch.sync(client=client, path=["/app/color"], data=True, from_=start.next_).events[0]
assert (event.type_, event.data) == ("changed", "/wA="), event

held = acquire_lock.sync("app/lock", client=client)
assert acquire_lock.sync("app/lock", client=client).name == "LOCK_HELD"
release_lock.sync("app/lock", client=client, quorate_hold=held.hold)
assert get_lock.sync("app/lock", client=client).holders == []
