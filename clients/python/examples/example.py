"""Configuration, a transaction, a lock, services and a watch."""

from quorate_client import BadVersion, Client

with Client.from_env() as client:
    client.create("/config/limit", b"100", parents=True)
    limit = client.get("/config/limit")
    client.set("/config/limit", b"200", mzxid=limit.stat.mzxid)  # only if it has not changed since
    try:
        client.set("/config/limit", b"300", mzxid=limit.stat.mzxid)
    except BadVersion as error:
        print("changed meanwhile:", error.path)
    with client.transaction() as change:  # all or nothing
        change.check("/config/limit", version=1)
        change.create("/config/color", b"red")
    for child in client.children("/config", data=True):
        print(child.name, child.data)

    with client.session(timeout=10) as session:  # ephemeral znodes and locks end with their session
        with session.lock("/locks/report", timeout=30) as lock:
            print("writing the report with the fencing token", lock.token)
        session.lead("/leaders/cron", lambda leadership: print("leading with the token", leadership.token))

    services = client.services("/services")
    with services.register("search", "host-7", b"10.0.0.7:80"), services.follow("search") as search:
        print("one of", len(search), "instances:", search.pick())
    with client.cache("/config/limit", decode=int) as cached:
        print("the limit is", cached.value)  # without a call to a server

    for event in client.watch("/config", recursive=True, initial=True):  # continues when servers fail
        print(event.type, event.path)
        if event.type == "synced":  # the initial state is complete, and changes would follow
            break
    client.delete("/config", recursive=True)
