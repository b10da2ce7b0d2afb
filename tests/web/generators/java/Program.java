import java.util.Base64;
import java.util.List;
import java.util.Map;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.*;
import org.openapitools.client.model.*;

/**
 * Calls every operation through a generated client, which takes null for each omitted parameter. Arguments: URL, token
 * of an operator, token of the tenant.
 */
public final class Program {
  public static void main(String[] args) throws ApiException {
    var client = connect(args[0], args[1]);
    var znodes = new ZnodesApi(client);
    dataAndChanges(znodes, new WatchApi(client));
    tree(znodes);
    lock(new LocksApi(client), znodes);
    session(new SessionsApi(client));
    tenant(new TenantsApi(client), new TenantsApi(connect(args[0], args[2])));
    gateway(new OperationsApi(client));
    ensemble(new ClusterApi(client));
  }

  static ApiClient connect(String url, String token) {
    var client = new ApiClient().setBasePath(url).setReadTimeout(60_000);
    client.setBearerToken(token);
    return client;
  }

  static void equal(Object actual, Object expected) {
    if (!expected.equals(actual)) {
      throw new AssertionError("expected " + expected + ", got " + actual);
    }
  }

  static Written put(ZnodesApi znodes, String path, ZnodeData data, String prefer) throws ApiException {
    return znodes.putZnode(path, data, null, null, null, null, null, null, null, null, null, null, null, prefer);
  }

  static void dataAndChanges(ZnodesApi znodes, WatchApi watch) throws ApiException {
    var text = new ZnodeData().data("gr\u00fcn");
    var created = znodes.createZnode("app/text", text, null, null, true, null, null, null, null, null, null, null);
    equal(created.getStat().getDataLength(), 5L);
    equal(znodes.getZnode("app/text", null, null, null, null, null, null).getData(), text.getData());
    var bytes = new ZnodeData().data(Base64.getEncoder().encodeToString(new byte[] {-1, 0})).encoding(Encoding.BASE64);
    equal(put(znodes, "app/bytes", bytes, null).getStat().getDataLength(), 2L);
    var read = znodes.getZnode("app/bytes", null, null, null, null, null, null);
    equal(List.of(read.getEncoding(), read.getData()), List.of(Encoding.BASE64, "/wA="));

    var paths = List.of("/app/text");
    var start = watch.watch(paths, null, null, true, null, null, null, null, null, null, null, null, null, null);
    equal(put(znodes, "app/text", new ZnodeData().data("blue"), "return=representation").getData(), "blue");
    var from = start.getNext();
    var poll = watch.watch(paths, null, null, null, true, null, from, null, null, null, null, null, null, null);
    equal(poll.getEvents().get(0).getEvent().getData(), "blue");
  }

  static void tree(ZnodesApi znodes) throws ApiException {
    znodes.headZnode("app/text", null, null, null, null, null, null);
    equal(znodes.getStat("app", null, null, null, null, null).getStat().getNumChildren(), 2L);
    equal(znodes.listChildren("app", null, null, "stat,data", null, null, null, null).getChildren().size(), 2);
    var tree = znodes.getTree("app", null, null, "data,acl", null, null, null, null, null, null, null);
    equal(tree.getZnodes().size(), 3);
    equal(znodes.search("blue", "app", null, null, null, null, null, null, null).getZnodes().size(), 1);
    equal(znodes.getSize("app/text", null, null, null, null, null).getZnodes(), 1L);
    equal(znodes.listChanges("app/text", null, null, null, null, null, null, null, null, null).getChanges().size(), 2);
    var acl = List.of(new AclEntry().scheme("world").id("anyone").perms("r"));
    znodes.putAcl("app/bytes", new AclSpec().acl(acl), null, null, null, null, null, null, null, null);
    equal(znodes.getAcl("app/bytes", null, null, null, null, null).getAcl(), acl);
    var question = new AccessQuestion().path("/app/bytes").perms("w");
    equal(znodes.checkAccess(question, null, null, null, null).getAllowed(), false);
    znodes.deleteZnode("app/bytes", null, null, null, null, null, null, null, null, null);
  }

  static void lock(LocksApi locks, ZnodesApi znodes) throws ApiException {
    var path = "jobs/report";
    var held = locks.acquireLock(path, "10s", null, "host a", null, null, null, null, null, null);
    try {
      locks.acquireLock(path, null, null, null, null, null, null, null, null, null);
      throw new AssertionError("two holders");
    } catch (ApiException refused) {
      equal(refused.getCode(), 409);
    }
    var holder = locks.getLock(path, null, null, null, null, null).getHolders().get(0);
    equal(List.of(holder.getToken(), holder.getData()), List.of(held.getToken(), "host a"));
    var write = new SetOperation().op(SetOperation.OpEnum.SET).path("/app/text").data("red");
    var multi = new Multi().operations(List.of(new Operation(held.getCheck()), new Operation(write)));
    var results = znodes.multi(multi, null, null, null, null, null, null, null).getResults();
    equal(results.get(1).getStat().getDataLength(), 3L);
    locks.renewLock(path, held.getHold(), null, null, null);
    locks.releaseLock(path, held.getHold(), null, null, null);
    equal(locks.getLock(path, null, null, null, null, null).getHolders(), List.of());
  }

  static void session(SessionsApi sessions) throws ApiException {
    var opened = sessions.openSession(new SessionWish().timeoutMs(60_000L));
    equal(sessions.getSession(opened.getSessionId(), opened.getSecret()).getTimeoutMs(), 60_000L);
    equal(sessions.keepSession(opened.getSessionId(), opened.getSecret()).getTimeoutMs(), 60_000L);
    equal(sessions.listSessions(opened.getSessionId(), null, null).getSessions().size(), 1);
    sessions.closeSession(opened.getSessionId(), opened.getSecret());
  }

  static void tenant(TenantsApi tenants, TenantsApi member) throws ApiException {
    tenants.createTenant(new TenantSpec().name("shop"));
    tenants.updateTenant("shop", new TenantChange().limits(new TenantLimits().znodes(7L)), null);
    equal(tenants.getTenant("shop").getLimits().getZnodes(), 7L);
    equal(tenants.listTenants(null, null).getTenants().size(), 1);
    equal(member.getOwnTenant().getName(), "shop");
    tenants.revokeTenantTokens("shop", null);
    tenants.revokeTokens(new SubjectRevocation().subject("local/bob"));
    equal(tenants.listRevocations(null).getRevocations().get(0).getSubject(), "local/bob");
    tenants.deleteTenant("shop");
  }

  static void gateway(OperationsApi operations) throws ApiException {
    operations.livez();
    operations.readyz();
    operations.readyzLocal();
    equal(operations.docs().contains("<h1>"), true);
    equal(operations.metrics().contains("quorate_"), true);
    equal(((Map<?, ?>) operations.openapi()).containsKey("paths"), true);
    equal(operations.getGateway().getTokens(), true);
  }

  static void ensemble(ClusterApi cluster) throws ApiException {
    equal(cluster.whoAmI().getScopes().size(), 4);
    var present = cluster.getMembers().getMembers();
    var members = present.stream().map(member -> new MemberSpec().serverId(member.getServerId())).toList();
    equal(cluster.setMembers(new MembersSpec().members(members), null).getMembers().size(), 3);
    equal(cluster.changeMembers(new MembersChange().add(members), null).getMembers().size(), 3);
    equal(cluster.getServers(60_000).getServers().size(), 3);
    equal(cluster.getLoad(1).getClients().size(), 1);
    equal(cluster.getClusterEvents(null, null, null).getSources().size(), 3);
    var backup = cluster.getSnapshot(null, null);
    backup.deleteOnExit();
    cluster.restoreSnapshot(backup, null, null, null, null);
    var leader = cluster.getCluster().getLeaderId();
    equal(cluster.transferLeadership(null).getLeaderId().equals(leader), false);
  }
}
