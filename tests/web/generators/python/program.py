"""Calls every operation through a generated client. Arguments: URL, token of an operator, token of the tenant."""

import base64
import sys

import openapi_client as q
import pytest


def data_and_changes(client: q.ApiClient) -> None:
    znodes, watch = q.ZnodesApi(client), q.WatchApi(client)
    assert znodes.create_znode("app/text", q.ZnodeData(data="grün"), parents=True).stat.data_length == 5
    assert znodes.get_znode("app/text").data == "grün"
    encoded = q.ZnodeData(data=base64.b64encode(b"\xff\x00").decode(), encoding=q.Encoding.BASE64)
    assert znodes.put_znode("app/bytes", encoded).stat.data_length == 2
    read = znodes.get_znode("app/bytes")
    assert (read.encoding, base64.b64decode(read.data)) == (q.Encoding.BASE64, b"\xff\x00")

    start = watch.watch(["/app/text"], initial=True).next
    assert znodes.put_znode("app/text", q.ZnodeData(data="blue"), prefer="return=representation").data == "blue"
    event = watch.watch(["/app/text"], data=True, var_from=start).events[0].actual_instance
    assert (event.type, event.data) == ("changed", "blue")


def tree(client: q.ApiClient) -> None:
    znodes = q.ZnodesApi(client)
    znodes.head_znode("app/text")
    assert znodes.get_stat("app").stat.num_children == 2
    assert znodes.list_children("app", var_with="stat,data").children[1].data == "blue"
    assert len(znodes.get_tree("app", var_with="data,acl").znodes) == 3
    assert znodes.search(path="app", text="blue").znodes[0].path == "/app/text"
    assert znodes.get_size("app/text").znodes == 1
    assert len(znodes.list_changes("app/text").changes) == 2
    znodes.put_acl("app/bytes", q.AclSpec(acl=[q.AclEntry(scheme="world", id="anyone", perms="r")]))
    assert znodes.get_acl("app/bytes").acl[0].perms == "r"
    assert not znodes.check_access(q.AccessQuestion(path="/app/bytes", perms="w")).allowed
    znodes.delete_znode("app/bytes")


def lock(client: q.ApiClient) -> None:
    locks = q.LocksApi(client)
    held = locks.acquire_lock("jobs/report", wait="10s", data="host a")
    with pytest.raises(q.ApiException, match="LOCK_HELD"):
        locks.acquire_lock("jobs/report")
    holder = locks.get_lock("jobs/report").holders[0]
    assert (holder.token, holder.data) == (held.token, "host a")
    write = q.SetOperation(op="set", path="/app/text", data="red")
    applied = q.ZnodesApi(client).multi(q.Multi(operations=[q.Operation(held.check), q.Operation(write)]))
    assert applied.results[1].stat.data_length == 3
    assert locks.renew_lock("jobs/report", quorate_hold=held.hold).valid_ms > 0
    locks.release_lock("jobs/report", quorate_hold=held.hold)
    assert locks.get_lock("jobs/report").holders == []


def session(client: q.ApiClient) -> None:
    sessions = q.SessionsApi(client)
    assert sessions.open_session().timeout_ms == 30_000
    opened = sessions.open_session(q.SessionWish(timeout_ms=60_000))
    assert sessions.get_session(opened.session_id, opened.secret).timeout_ms == 60_000
    assert sessions.keep_session(opened.session_id, opened.secret).timeout_ms == 60_000
    assert len(sessions.list_sessions(id=opened.session_id).sessions) == 1
    sessions.close_session(opened.session_id, opened.secret)


def tenant(client: q.ApiClient, member: q.ApiClient) -> None:
    tenants = q.TenantsApi(client)
    tenants.create_tenant(q.TenantSpec(name="shop"))
    tenants.update_tenant("shop", q.TenantChange(limits=q.TenantLimits(znodes=7)))
    assert tenants.get_tenant("shop").limits.znodes == 7
    assert len(tenants.list_tenants().tenants) == 1
    assert q.TenantsApi(member).get_own_tenant().name == "shop"
    tenants.revoke_tenant_tokens("shop")
    tenants.revoke_tokens(q.SubjectRevocation(subject="local/bob"))
    assert tenants.list_revocations().revocations[0].subject == "local/bob"
    tenants.delete_tenant("shop")


def gateway(client: q.ApiClient) -> None:
    operations = q.OperationsApi(client)
    assert operations.livez()
    assert operations.readyz()
    assert operations.readyz_local()
    assert "<h1>" in operations.docs()
    assert "quorate_" in operations.metrics()
    assert "paths" in operations.openapi()
    assert operations.get_gateway().tokens


def ensemble(client: q.ApiClient) -> None:
    cluster = q.ClusterApi(client)
    assert "cluster:admin" in cluster.who_am_i().scopes
    members = [q.MemberSpec(server_id=member.server_id) for member in cluster.get_members().members]
    assert len(cluster.set_members(q.MembersSpec(members=members)).members) == 3
    assert len(cluster.change_members(q.MembersChange(add=members)).members) == 3
    assert len(cluster.get_servers(history_ms=60_000).servers) == 3
    assert len(cluster.get_load(limit=1).clients) == 1
    assert "became_leader" in [event.cause for event in cluster.get_cluster_events(within_ms=600_000).events]
    cluster.restore_snapshot(cluster.get_snapshot())
    successor = cluster.get_cluster().leader_id % 3 + 1
    assert cluster.transfer_leadership(q.LeaderWish(server_id=successor)).leader_id == successor


def main(url: str, *tokens: str) -> None:
    client, member = (q.ApiClient(q.Configuration(host=url, access_token=token)) for token in tokens)
    data_and_changes(client)
    tree(client)
    lock(client)
    session(client)
    tenant(client, member)
    gateway(client)
    ensemble(client)


main(*sys.argv[1:])
