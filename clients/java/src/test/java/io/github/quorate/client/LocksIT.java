package io.github.quorate.client;

import static io.github.quorate.client.Options.orCreate;
import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.patientClient;
import static io.github.quorate.client.Waiting.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.LockProxy.Fault;
import io.github.quorate.client.internal.Address;
import io.github.quorate.client.internal.ChannelTimes;
import io.github.quorate.client.internal.Credentials;
import io.github.quorate.client.internal.Network;
import io.github.quorate.client.internal.Settings;
import io.github.quorate.client.internal.StartRules;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** What the client gets from LockService. */
class LocksIT {
  private static final ExecutorService THREADS = Executors.newCachedThreadPool();

  private static TestEnsemble ensemble;
  private static QuorateClient client;
  private static Session session;

  @BeforeAll
  static void start() throws IOException {
    ensemble = TestEnsemble.start(3);
    client = patientClient().addresses(ensemble.addresses()[0]).build();
    session = client.openSession(LONG);
  }

  @AfterAll
  static void stop() throws IOException, InterruptedException {
    THREADS.shutdownNow();
    if (ensemble != null) {
      client.close();
      ensemble.close();
    }
  }

  private static void awaitContenders(String path, int count) {
    until(() -> client.children(path).size() == count);
  }

  private static QuorateException assertFails(Reason reason, Executable call) {
    QuorateException failure = assertThrows(QuorateException.class, call);
    assertEquals(reason, failure.reason());
    return failure;
  }

  /** Returns a client that uses the addresses in this order. */
  private static QuorateClient connect(List<String> addresses) {
    return new QuorateClient(
        new Settings(
            addresses.stream().map(address -> Address.parse(address, false)).toList(),
            Tls.systemTrust()::read,
            /* serverName= */ null,
            new Credentials(null, null),
            LONG,
            LONG,
            /* failFast= */ false,
            new Network(Network.ofSystem().names(), System.getenv(), LONG),
            ChannelTimes.DEFAULT,
            StartRules.DEFAULT));
  }

  @Test
  void tryAndWaitOfZeroTakeOnlyAFreeLock() throws Exception {
    Lock first = session.lock("/try", Duration.ZERO);
    assertTrue(session.tryLock("/try").isEmpty());
    assertTrue(session.trySharedLock("/try").isEmpty());
    assertFails(Reason.TIMEOUT, () -> session.lock("/try", Duration.ZERO));
    assertFails(Reason.TIMEOUT, () -> session.sharedLock("/try", Duration.ZERO));
    assertEquals(1, client.children("/try").size());
    first.close();
    Lock second = session.tryLock("/try").orElseThrow();
    assertTrue(second.token() > first.token());
    client.transaction(t -> t.check(second).create("/value", "1"));
    client.delete(second.path());
    assertEquals(Reason.NO_NODE, second.lost().get().reason());
    assertFails(Reason.BAD_ARGUMENTS, () -> session.tryLock("/value"));
  }

  @Test
  void readersShareALockAndWaitForAnEarlierWriterWithoutStallingTheirSession() throws Exception {
    var readers =
        List.of(session.sharedLock("/shared"), session.trySharedLock("/shared").orElseThrow());
    Future<Lock> writer = THREADS.submit(() -> session.lock("/shared"));
    awaitContenders("/shared", 3);
    Future<Lock> reader = THREADS.submit(() -> session.sharedLock("/shared"));
    awaitContenders("/shared", 4);
    // More than the window of request ids.
    Stream.generate(() -> session.async().set("/other", "", orCreate()))
        .limit(300)
        .toList()
        .forEach(CompletableFuture::join);
    assertFalse(writer.isDone());
    readers.forEach(Lock::close);
    try (Lock written = writer.get()) {
      assertFalse(reader.isDone());
    }
    assertTrue(reader.get().isHeld());
  }

  @Test
  void sessionKnowsWhenItWouldWaitForItself() {
    try (Lock read = session.sharedLock("/own")) {
      assertFalse(session.heldLocks().blocks("/own", /* isShared= */ true));
      assertTrue(session.heldLocks().blocks("/own", /* isShared= */ false));
    }
    assertFalse(session.heldLocks().blocks("/own", /* isShared= */ false));
    try (Lock written = session.lock("/own")) {
      assertTrue(session.heldLocks().blocks("/own", /* isShared= */ true));
    }
  }

  @Test
  void readerThatGivesUpLeavesNoZnodeAndItsWaitEndsWithItsSession() throws Exception {
    session.lock("/busy");
    Session waiter = client.openSession(LONG);
    Future<Lock> interrupted = THREADS.submit(() -> waiter.sharedLock("/busy"));
    awaitContenders("/busy", 2);
    interrupted.cancel(true);
    for (int millis : List.of(1, 2, 5, 200)) {
      assertFails(Reason.TIMEOUT, () -> waiter.sharedLock("/busy", Duration.ofMillis(millis)));
    }
    awaitContenders("/busy", 1);
    var waiting =
        THREADS.submit(
            () -> assertThrows(QuorateException.class, () -> waiter.sharedLock("/busy")));
    awaitContenders("/busy", 2);
    waiter.close();
    waiting.get();
  }

  @Test
  void clientAsksAndFollowsWhoLeads() throws Exception {
    LeaderWatch watch = client.followLeader("/election");
    var leaders = watch.iterator();
    assertTrue(leaders.next().isEmpty());
    var next = THREADS.submit(leaders::next);
    session.lead(
        "/election",
        "a:80",
        lock -> {
          Leader leader = client.leader("/election").orElseThrow();
          assertEquals(new Leader(lock.path(), leader.data(), lock.token(), session.id()), leader);
          assertEquals("a:80", next.get().orElseThrow().text());
        });
    assertTrue(leaders.next().isEmpty());
    Future<Boolean> hasMore = THREADS.submit(leaders::hasNext);
    assertTrue(client.leader("/election").isEmpty());
    watch.close();
    assertFalse(hasMore.get());
  }

  @Test
  void lostReplyOrHangingServerChangesNoResult() throws Exception {
    // Many addresses make the stall timeout short, and leave the time limit of calls long.
    try (var proxy = new LockProxy(ensemble.addresses()[0]);
        var proxied = connect(Collections.nCopies(300, proxy.address()))) {
      // The wait for a hanging server grows with the timeout of the session.
      Session own = proxied.openSession(Duration.ofSeconds(10));
      proxy.faults.add(Fault.LOST_REPLY);
      Lock lock = own.tryLock("/faults").orElseThrow();
      proxy.faults.add(Fault.LOST_REPLY);
      assertTrue(own.tryLock("/faults").isEmpty());
      proxy.faults.addAll(List.of(Fault.NONE, Fault.HANG));
      Future<Lock> reader = THREADS.submit(() -> own.sharedLock("/faults"));
      until(proxy.faults::isEmpty);
      lock.close();
      reader.get();
      assertEquals(1, client.children("/faults").size());
    }
  }

  @Test
  void readerWhoseProxyLosesItsRouteIsToldSoAndLeavesNoZnode() throws Exception {
    session.lock("/unrouted");
    try (var proxy = new LockProxy(ensemble.addresses()[0]);
        var proxied = patientClient().addresses(proxy.address()).build()) {
      Session own = proxied.openSession(LONG);
      proxy.faults.add(Fault.NONE);
      proxy.faults.addAll(Collections.nCopies(1_000, Fault.NO_ROUTE));
      Stream.of(
              assertFails(Reason.UNIMPLEMENTED, () -> own.sharedLock("/unrouted")),
              assertFails(Reason.UNIMPLEMENTED, () -> proxied.leader("/unrouted")),
              assertFails(Reason.UNIMPLEMENTED, () -> own.lock("/unrouted", Duration.ZERO)))
          .forEach(failure -> assertTrue(failure.getMessage().contains("a proxy has no route")));
      awaitContenders("/unrouted", 1);
    }
  }

  @Test
  void whenItsServerDiesAReaderKeepsItsPlaceAndAFollowerRepeatsNothing() throws Exception {
    Lock lock = session.lock("/failover");
    try (var moving = connect(List.of(ensemble.addresses()[1], ensemble.addresses()[0]));
        LeaderWatch watch = moving.followLeader("/failover")) {
      var leaders = watch.iterator();
      assertEquals(lock.token(), leaders.next().orElseThrow().token());
      var next = THREADS.submit(leaders::next);
      Future<Lock> reader = THREADS.submit(() -> moving.openSession(LONG).sharedLock("/failover"));
      awaitContenders("/failover", 2);
      long place = client.get("/failover").stat().pzxid();
      ensemble.kill(1);
      moving.sync();
      // Outlasts the longest wait before the follower's next stream.
      Thread.sleep(500);
      lock.close();
      assertEquals(place, reader.get().token());
      assertEquals(place, next.get().orElseThrow().token());
    }
  }
}
