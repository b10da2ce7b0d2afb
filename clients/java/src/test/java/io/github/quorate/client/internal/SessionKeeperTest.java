package io.github.quorate.client.internal;

import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.internal.FakeServer.transport;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.ConnectionState;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.proto.CommonProto.SessionCredential;
import io.github.quorate.client.internal.proto.SessionProto.SessionState;
import io.grpc.Status;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.Test;

class SessionKeeperTest {
  private static final SessionCredential SESSION =
      SessionCredential.newBuilder().setSessionId(7).build();

  @Test
  void lossIsReportedWhenTheTimeoutHasPassedSinceTheRequest() throws Exception {
    // The server does not implement sessions, so every keep-alive fails.
    try (var server = new FakeServer(List.of());
        var transport = transport(LONG, server.address())) {
      Duration timeout = LONG;
      long openedAt = SessionClock.system().getAsLong() - timeout.minusSeconds(1).toNanos();
      var lost = new CompletableFuture<Void>();
      try (SessionKeeper keeper =
          SessionKeeper.start(
              transport,
              SESSION,
              timeout,
              openedAt,
              state -> {
                if (state == ConnectionState.LOST) {
                  lost.complete(null);
                }
              })) {
        lost.get();
        assertEquals(ConnectionState.LOST, keeper.health().state());
      }
    }
  }

  @Test
  void keepAliveFollowsSoonAfterASuspensionOfTheMachine() throws Exception {
    var sessions = new FakeSessions(SessionState.SESSION_STATE_ALIVE);
    var suspended = new AtomicLong();
    LongSupplier clock = () -> System.nanoTime() + suspended.get();
    try (var server = new FakeServer(List.of(), sessions);
        var transport = transport(LONG, server.address())) {
      Duration timeout = Duration.ofMinutes(30);
      long now = clock.getAsLong();
      try (var keeper = SessionKeeper.start(transport, SESSION, timeout, now, state -> {}, clock)) {
        sessions.keepAlives.acquire();
        // Without a suspension, the next one follows 10 minutes after the first.
        Thread.sleep(100);
        suspended.set(Duration.ofMinutes(15).toNanos());
        sessions.keepAlives.acquire();
        assertEquals(ConnectionState.CONNECTED, keeper.health().state());
      }
    }
  }

  @Test
  void keepAliveDoesNotWaitForTheReplyToTheLastOne() throws Exception {
    var sessions = new FakeSessions(SessionState.SESSION_STATE_ALIVE);
    sessions.isSilent = true;
    var clock = new AtomicLong();
    try (var server = new FakeServer(List.of(), sessions);
        var transport = transport(LONG, server.address());
        var keeper =
            SessionKeeper.start(
                transport, SESSION, Duration.ofMinutes(30), 0, state -> {}, clock::get)) {
      sessions.keepAlives.acquire();
      clock.set(Duration.ofMinutes(10).toNanos());
      sessions.keepAlives.acquire();
      assertEquals(ConnectionState.CONNECTED, keeper.health().state());
    }
  }

  @Test
  void serverThatCannotConfirmAKeepAliveIsLeftAtOnce() throws Exception {
    var refusing = new FakeSessions(SessionState.SESSION_STATE_ALIVE);
    var info = GrpcFailuresTest.info("UNAVAILABLE").build();
    refusing.onKeepAlive =
        () -> {
          throw GrpcFailuresTest.status(Status.Code.UNAVAILABLE, info);
        };
    var confirming = new FakeSessions(SessionState.SESSION_STATE_ALIVE);
    try (var first = new FakeServer(List.of(), refusing);
        var second = new FakeServer(List.of(), confirming);
        var transport = transport(LONG, first.address(), second.address())) {
      long now = SessionClock.system().getAsLong();
      try (var keeper = SessionKeeper.start(transport, SESSION, LONG, now, state -> {})) {
        confirming.keepAlives.acquire();
        assertEquals(1, refusing.keepAlives.availablePermits());
      }
    }
  }

  @Test
  void timeoutCountsFromTheSendingOfTheLastConfirmedKeepAlive() throws Exception {
    var sessions = new FakeSessions(SessionState.SESSION_STATE_ALIVE);
    var clock = new AtomicLong();
    // The first reply takes 20 minutes, and is the last one.
    sessions.onKeepAlive =
        () -> {
          if (!clock.compareAndSet(0, Duration.ofMinutes(20).toNanos())) {
            throw Status.UNAVAILABLE.asRuntimeException();
          }
        };
    try (var server = new FakeServer(List.of(), sessions);
        var transport = transport(LONG, server.address());
        var keeper =
            SessionKeeper.start(
                transport, SESSION, Duration.ofMinutes(30), 0, state -> {}, clock::get)) {
      sessions.keepAlives.acquire(2);
      clock.set(Duration.ofMinutes(30).toNanos());
      assertEquals(ConnectionState.LOST, keeper.health().state());
    }
  }

  @Test
  void refusalOfAServerIsTheCauseOfTheLoss() throws Exception {
    for (String reason : List.of("UNAVAILABLE", "AUTH_FAILED")) {
      var sessions = new FakeSessions(SessionState.SESSION_STATE_ALIVE);
      var code =
          reason.equals("UNAVAILABLE") ? Status.Code.UNAVAILABLE : Status.Code.UNAUTHENTICATED;
      var refusal = GrpcFailuresTest.status(code, GrpcFailuresTest.info(reason).build());
      sessions.onKeepAlive =
          () -> {
            throw refusal;
          };
      var clock = new AtomicLong();
      try (var server = new FakeServer(List.of(), sessions);
          var transport = transport(LONG, server.address());
          var keeper =
              SessionKeeper.start(
                  transport, SESSION, Duration.ofMinutes(30), 0, state -> {}, clock::get)) {
        // The second keep-alive shows that the client has handled the refusal of the first.
        sessions.keepAlives.acquire(2);
        while (clock.get() < Duration.ofMinutes(30).toNanos()) {
          clock.addAndGet(Duration.ofMillis(500).toNanos());
          keeper.health().checkClock();
        }
        String message = TestCalls.failure(keeper.health().loss()).getMessage();
        String description = refusal.getStatus().getDescription();
        String cause = "a server refused its keep-alives for 1800.0 s: " + description;
        assertTrue(message.endsWith(cause), message);
      }
    }
  }

  @Test
  void lossIsLoggedOnceWithTheIdOfTheSession() throws Exception {
    var sessions = new FakeSessions(SessionState.SESSION_STATE_ALIVE);
    sessions.isSilent = true;
    var session = SessionCredential.newBuilder().setSessionId(0x1057).build();
    var clock = new AtomicLong();
    var log = new ByteArrayOutputStream();
    PrintStream standardError = System.err;
    System.setErr(new PrintStream(log, /* autoFlush= */ true, UTF_8));
    try (var server = new FakeServer(List.of(), sessions);
        var transport = transport(LONG, server.address());
        var keeper =
            SessionKeeper.start(
                transport, session, Duration.ofMinutes(30), 0, state -> {}, clock::get)) {
      clock.set(Duration.ofHours(1).toNanos());
      assertEquals(ConnectionState.LOST, keeper.health().state());
    } finally {
      System.setErr(standardError);
    }
    List<String> lines = log.toString(UTF_8).lines().filter(it -> it.contains("0x1057")).toList();
    assertEquals(1, lines.size(), lines::toString);
    String expected =
        ".* WARN .* session lost: this process did not run for 3599.5 s session=0x1057";
    assertTrue(lines.get(0).matches(expected), lines::toString);
  }

  @Test
  void sessionThatTheServerReportsAsClosedHasExpired() throws IOException {
    try (var server =
            new FakeServer(List.of(), new FakeSessions(SessionState.SESSION_STATE_CLOSED));
        var transport = transport(LONG, server.address())) {
      long now = SessionClock.system().getAsLong();
      try (SessionKeeper keeper = SessionKeeper.start(transport, SESSION, LONG, now, state -> {})) {
        CompletableFuture<Void> loss = keeper.health().loss();
        var failure = assertThrows(ExecutionException.class, loss::get);
        var cause = assertInstanceOf(QuorateException.class, failure.getCause());
        assertEquals(Reason.SESSION_EXPIRED, cause.reason());
        assertTrue(keeper.health().hasEnded());
      }
    }
  }
}
