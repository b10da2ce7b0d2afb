package io.github.quorate.client;

import static io.github.quorate.client.Options.ifAversion;
import static io.github.quorate.client.Options.ifMzxid;
import static io.github.quorate.client.Options.ifVersion;
import static io.github.quorate.client.Options.initial;
import static io.github.quorate.client.Options.mode;
import static io.github.quorate.client.Options.orCreate;
import static io.github.quorate.client.Options.recursive;
import static io.github.quorate.client.Options.withAcl;
import static io.github.quorate.client.Options.withData;
import static io.github.quorate.client.Options.withDescendants;
import static io.github.quorate.client.Options.withParents;
import static io.github.quorate.client.Options.withStat;
import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.patientClient;
import static io.github.quorate.client.Waiting.until;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.testing.QuorateServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

@EnabledIfEnvironmentVariable(named = "QUORATE_BIN", matches = ".+")
class ClientIT {
  @RegisterExtension static final QuorateServer server = new QuorateServer();
  private final QuorateClient client = server.client();

  @Test
  void passwordFileComesBeforeTokens(@TempDir Path directory) throws IOException {
    Path file = Files.writeString(directory.resolve("password"), "\uFEFFme:a:\u00e4 \r\n");
    var variables =
        Map.of(
            "QUORATE_SERVER",
            server.grpcAddress() + ",http://" + server.grpcAddress(),
            "QUORATE_PASSWORD_FILE",
            file.toString(),
            "QUORATE_TOKEN_FILE",
            "missing");
    try (var owner = patientClient().fromEnv(variables).build();
        var same = patientClient().fromEnv(variables).password("me", "a:\u00e4 ").build()) {
      owner.create("/mine", "x", withAcl(Acl.creatorOnly()));
      assertEquals("x", same.get("/mine").text());
      assertThrows(NoAuthException.class, () -> client.get("/mine"));
    }
  }

  @Test
  void ephemeralsAreListedByPrefix() {
    try (Session session = client.openSession(LONG)) {
      session.create("/own-a", "", mode(CreateMode.EPHEMERAL));
      session.create("/own-b", "", mode(CreateMode.EPHEMERAL));
      assertEquals(List.of("/own-b"), session.ephemerals("/own-b"));
    }
  }

  @Test
  void znodesAreCreatedChangedAndDeleted() {
    Created created = client.create("/crud/a", "1", withParents());
    Znode znode = client.get("/crud/a");
    assertEquals("1", znode.text());
    assertEquals(created.stat(), znode.stat());
    assertThrows(NodeExistsException.class, () -> client.create("/crud/a", "2"));

    Stat changed = client.set("/crud/a", "2", ifMzxid(znode.stat().mzxid()));
    assertEquals(1, changed.version());
    var conflict =
        assertThrows(BadVersionException.class, () -> client.set("/crud/a", "3", ifVersion(0)));
    assertEquals("/crud/a", conflict.path());
    assertFalse(conflict.maybeApplied());
    client.set("/crud/b", new byte[] {-1}, orCreate());
    assertArrayEquals(new byte[] {-1}, client.get("/crud/b").data());

    assertThrows(NotEmptyException.class, () -> client.delete("/crud"));
    assertEquals(3, client.delete("/crud", withDescendants()));
    assertTrue(client.exists("/crud").isEmpty());
    assertThrows(NoNodeException.class, () -> client.get("/crud"));
  }

  @Test
  void limitZeroOfARecursiveDeleteStandsForTheUpperLimit() {
    client.create("/limit/a", "", withParents());
    assertEquals(2, client.delete("/limit", withDescendants(0)));
  }

  @Test
  void childrenOfAllPagesAreListed() {
    client.create("/pages", "");
    client.transaction(
        t -> {
          for (int i = 0; i < 3; i++) {
            t.create("/pages/" + i, "" + i);
          }
        });
    List<Child> children = client.children("/pages", withData(), withStat());
    assertEquals(List.of("0", "1", "2"), children.stream().map(Child::name).toList());
    assertEquals("2", children.get(2).text());
    assertNotNull(children.get(2).stat());
    ChildPage page = client.childPage("/pages", "0", 1);
    assertEquals("1", page.children().get(0).name());
    assertTrue(page.hasMore());
    assertEquals(3, client.count("/pages"));
    assertEquals("/pages/0", client.tree("/pages", withData()).get(1).path());
  }

  @Test
  void aclsAreReadAndReplaced() {
    client.create("/acl", "");
    assertEquals(Acl.open(), client.acl("/acl").acl());
    client.setAcl("/acl", Acl.readOnly(), ifAversion(0));
    assertEquals(java.util.Set.of(Permission.READ), client.access("/acl").permissions());
    assertThrows(NoAuthException.class, () -> client.set("/acl", "x"));
  }

  @Test
  void transactionAppliesAllOperationsOrNone() {
    client.create("/txn", "");
    List<OperationResult> results =
        client.transaction(
            t ->
                t.create("/txn/n-", "x", mode(CreateMode.PERSISTENT_SEQUENTIAL))
                    .set("/txn", "1")
                    .delete("/txn/n-0000000000"));
    assertEquals("/txn/n-0000000000", results.get(0).path());
    assertNull(results.get(2).stat());
    assertThrows(
        NoNodeException.class, () -> client.transaction(t -> t.set("/txn", "2").check("/txn/no")));
    assertEquals("1", client.get("/txn").text());
  }

  @Test
  void concurrentUpdatesAreNotLost() {
    List<CompletableFuture<?>> updates = new ArrayList<>();
    for (int i = 0; i < 4; i++) {
      updates.add(
          CompletableFuture.runAsync(
              () -> {
                for (int j = 0; j < 10; j++) {
                  client.update(
                      "/updates/count",
                      text -> text == null ? "1" : "" + (Integer.parseInt(text) + 1));
                }
              },
              Executors.newSingleThreadExecutor()));
    }
    updates.forEach(CompletableFuture::join);
    assertEquals("40", client.get("/updates/count").text());
  }

  @Test
  void interruptEndsAWait() {
    try (Watch watch = client.watch("/silent")) {
      Thread.currentThread().interrupt();
      var failure = assertThrows(QuorateException.class, watch::next);
      assertEquals(Reason.CLOSED, failure.reason());
      assertTrue(Thread.interrupted());
    }
  }

  @Test
  void watchHasThePresentStateAndAllChanges() {
    client.create("/watched/a", "1", withParents());
    try (Watch watch = client.watch("/watched", recursive(), initial(), withData())) {
      client.set("/watched/a", "2");
      client.delete("/watched/a");
      List<String> events = new ArrayList<>();
      for (Event event : watch) {
        events.add(event.type() + " " + event.path() + " " + event.text());
        if (event.type() == Event.Type.DELETED) {
          watch.close();
        }
      }
      assertEquals(
          List.of(
              "CREATED /watched ",
              "CREATED /watched/a 1",
              "SYNCED /watched ",
              "CHANGED /watched/a 2",
              "DELETED /watched/a "),
          events);
    }
  }

  @Test
  void invalidWatchFailsAtOnce() {
    var failure = assertThrows(QuorateException.class, () -> client.watch("/a//b"));
    assertEquals(Reason.INVALID_PATH, failure.reason());
  }

  @Test
  void ephemeralZnodesEndWithTheirSession() {
    try (Session session = client.openSession(LONG)) {
      session.create("/mine", "", mode(CreateMode.EPHEMERAL));
      assertEquals(List.of("/mine"), session.ephemerals());
      assertEquals(session.id(), client.get("/mine").stat().ephemeralOwner());
      assertEquals(ConnectionState.CONNECTED, session.state());
    }
    assertTrue(client.exists("/mine").isEmpty());
  }

  @Test
  void lockHasOneHolderAtATime() throws InterruptedException {
    try (Session first = client.openSession(LONG);
        Session second = client.openSession(LONG)) {
      Lock lock = first.lock("/locks/a");
      assertTrue(lock.isHeld());
      var timeout =
          assertThrows(
              QuorateException.class, () -> second.lock("/locks/a", Duration.ofMillis(200)));
      assertEquals(Reason.TIMEOUT, timeout.reason());
      until(() -> client.children("/locks/a").size() == 1);

      CompletableFuture<Lock> next = CompletableFuture.supplyAsync(() -> second.lock("/locks/a"));
      until(() -> client.children("/locks/a").size() == 2);
      assertFalse(next.isDone());
      lock.close();
      assertFalse(lock.isHeld());
      assertFalse(lock.lost().isDone());
      lock.close();
      assertTrue(next.join().token() > lock.token());
      assertThrows(NoNodeException.class, () -> client.transaction(t -> t.check(lock)));
      next.join().close();
    }
  }

  @Test
  void holderLearnsThatItsLockIsLost() throws Exception {
    try (Session session = client.openSession(LONG)) {
      Lock lock = session.lock("/locks/b");
      CompletableFuture<QuorateException> lost = lock.lost();
      client.delete(lock.path());
      assertEquals(Reason.NO_NODE, lost.get().reason());
      assertThrows(NoNodeException.class, lock::close);
    }
  }

  @Test
  void leaderIsInterruptedWhenItsLeadershipIsLost() {
    try (Session session = client.openSession(LONG)) {
      List<Long> tokens = new ArrayList<>();
      session.lead("/leaders/a", leadership -> tokens.add(leadership.token()));
      assertEquals(1, tokens.size());
      var failure =
          assertThrows(
              QuorateException.class,
              () ->
                  session.lead(
                      "/leaders/a",
                      leadership -> {
                        client.delete(leadership.path());
                        Thread.sleep(Long.MAX_VALUE);
                      }));
      assertEquals(Reason.NO_NODE, failure.reason());
      assertFalse(Thread.interrupted());
    }
  }

  @Test
  void instancesAreFoundWhileTheyAreRegistered() throws InterruptedException {
    Services services = client.services("/services");
    try (Instances search = services.follow("search")) {
      assertTrue(search.pick().isEmpty());
      try (Registration registration = services.register("search", "host-7", "10.0.0.7:80")) {
        until(() -> !search.all().isEmpty());
        assertEquals("10.0.0.7:80", search.pick().orElseThrow().text());
        client.delete(registration.path());
        // The registration creates its znode again.
        until(() -> client.exists(registration.path()).isPresent());
      }
      until(() -> search.all().isEmpty());
      assertEquals(List.of("search"), services.names());
    }
  }

  @Test
  void instanceWaitsUntilAnUnreadableZnodeIsDeleted() {
    String path = "/hidden/search/host-7";
    var permissions = EnumSet.complementOf(EnumSet.of(Permission.READ));
    var acl = new Acl(List.of(new Acl.Entry(permissions, "world", "anyone")));
    client.create(path, "", withParents(), withAcl(acl));
    var later = CompletableFuture.delayedExecutor(300, TimeUnit.MILLISECONDS);
    var deletion = CompletableFuture.runAsync(() -> client.delete(path), later);
    client.services("/hidden").register("search", "host-7", "10.0.0.7:80").close();
    deletion.join();
  }

  @Test
  void cachedValueKeepsTheLastValidOne() throws InterruptedException {
    client.create("/config/limit", "100", withParents());
    try (CachedValue<Integer> limit = client.cache("/config/limit", Integer::parseInt)) {
      assertEquals(100, limit.value());
      List<Optional<Integer>> changes = new CopyOnWriteArrayList<>();
      limit.onChange(changes::add);
      client.set("/config/limit", "a lot");
      client.set("/config/limit", "200");
      client.set("/config/limit", "a lot");
      client.delete("/config/limit");
      until(() -> changes.size() >= 2);
      assertEquals(List.of(Optional.of(200), Optional.empty()), changes);
    }
    client.create("/config/limit", "a lot");
    try (CachedValue<Integer> limit = client.cache("/config/limit", Integer::parseInt)) {
      assertTrue(limit.find().isEmpty());
      // The znode exists, but has had no valid value since the cache was started.
      assertThrows(NoNodeException.class, limit::value);
    }
  }

  @Test
  void messagesOfSeveralMegabytesPassInBothDirections() {
    var data = new byte[200_000];
    new Random(1).nextBytes(data);
    client.create("/large", "");
    List<CompletableFuture<Created>> writes = new ArrayList<>();
    for (int i = 0; i < 20; i++) {
      writes.add(client.async().create("/large/" + i, data));
    }
    // The server rejects this request as a whole, which must not end the Channel of the others.
    var tooLarge =
        assertThrows(QuorateException.class, () -> client.set("/large", new byte[9 << 20]));
    assertEquals(Reason.TOO_LARGE, tooLarge.reason());
    assertFalse(tooLarge.maybeApplied());
    writes.forEach(CompletableFuture::join);
    List<Child> children = client.children("/large", withData());
    assertEquals(20, children.size());
    children.forEach(child -> assertArrayEquals(data, child.data()));
  }

  @Test
  void serverWithoutTlsIsRecognized() {
    try (var encrypted =
        patientClient().addresses("https://" + server.grpcAddress()).failFast().build()) {
      String message = assertThrows(QuorateException.class, () -> encrypted.get("/")).getMessage();
      assertTrue(message.contains("without https://"), message);
    }
  }
}
