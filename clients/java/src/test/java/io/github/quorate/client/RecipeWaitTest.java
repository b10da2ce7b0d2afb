package io.github.quorate.client;

import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.patientClient;
import static io.github.quorate.client.Waiting.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.internal.FakeServer;
import io.github.quorate.client.internal.FakeSessions;
import io.github.quorate.client.internal.Listeners;
import io.github.quorate.client.internal.proto.SessionProto.SessionState;
import io.github.quorate.client.internal.proto.WatchProto.WatchRequest;
import io.github.quorate.client.internal.proto.WatchProto.WatchResponse;
import io.github.quorate.client.internal.proto.WatchServiceGrpc.WatchServiceImplBase;
import io.github.quorate.client.internal.proto.ZnodeProto.ListChildrenRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.ListChildrenResponse;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Waits that end early or grow, and a listener that fails. */
class RecipeWaitTest {
  private static QuorateClient connect(FakeServer server) {
    return patientClient().addresses(server.address().toString()).build();
  }

  /** Rejects all watches with the same status. */
  private static final class RejectedWatches extends WatchServiceImplBase {
    final AtomicInteger streams = new AtomicInteger();
    private final Status status;

    RejectedWatches(Status status) {
      this.status = status;
    }

    @Override
    public StreamObserver<WatchRequest> watch(StreamObserver<WatchResponse> reply) {
      streams.incrementAndGet();
      return new StreamObserver<>() {
        @Override
        public void onNext(WatchRequest request) {
          reply.onError(status.asRuntimeException());
        }

        @Override
        public void onError(Throwable cause) {}

        @Override
        public void onCompleted() {}
      };
    }
  }

  @Test
  @Strict
  void strictLockKeepsItsTimeLimitWhileAnEarlierWriteIsUnfinished() throws IOException {
    // The first write gets no reply. The creation of the lock's znode has an unknown outcome.
    var replies = List.of(FakeServer.SILENCE, FakeServer.failure(Status.DATA_LOSS));
    try (var server = new FakeServer(replies, new FakeSessions(SessionState.SESSION_STATE_ALIVE));
        var client = connect(server);
        Session session = client.openSession(LONG)) {
      CompletableFuture<Created> unfinished = session.async().create("/a", "");
      until(() -> !server.requests.isEmpty());
      var failure =
          assertThrows(QuorateException.class, () -> session.lock("/lock", Duration.ofMillis(500)));
      assertEquals(Reason.TIMEOUT, failure.reason());
      assertFalse(unfinished.isDone());
      assertTrue(Strict.IS_ON ? server.requests.size() == 2 : server.requests.size() <= 2);
    }
  }

  @Test
  void watchKeepsItsTimeLimitWhileTheTokenFunctionBlocks() throws IOException {
    var token = new CompletableFuture<String>();
    try (var server = new FakeServer(List.of());
        var client =
            patientClient()
                .addresses(server.address().toString())
                .requestTimeout(Duration.ofSeconds(2))
                .token(token::join)
                .build()) {
      var failure = assertThrows(QuorateException.class, () -> client.watch("/a"));
      assertEquals(Reason.TIMEOUT, failure.reason());
      token.complete("");
    }
  }

  @Test
  @Strict.Only
  void strictFailureAtTheTimeLimitNamesTheUnreachableServer() throws IOException {
    String closed;
    try (var server = new FakeServer(List.of(FakeServer.failure(Status.DATA_LOSS)));
        var client = connect(server)) {
      closed = server.address().toString();
      // Loads the classes of the gRPC library, which can take seconds.
      assertThrows(QuorateException.class, () -> client.create("/a", ""));
    }
    Duration timeout = Duration.ofSeconds(1);
    try (var client = patientClient().addresses(closed).requestTimeout(timeout).build()) {
      Services services = client.services("/services");
      List<Executable> starts =
          List.of(
              () -> client.watch("/a"),
              () -> client.cache("/a"),
              () -> services.register("search", "host-7", new byte[0], timeout));
      for (Executable start : starts) {
        var failure = assertThrows(QuorateException.class, start);
        assertEquals(Reason.UNREACHABLE, failure.reason());
        assertTrue(failure.getMessage().contains(closed), failure.getMessage());
      }
    }
  }

  @Test
  @Strict
  void strictWatchKeepsItsServerWhileTheTokenFunctionIsSlow() throws IOException {
    var watches = new RejectedWatches(Status.UNAUTHENTICATED);
    var tokenCalls = new AtomicInteger();
    Supplier<String> token =
        () -> {
          if (tokenCalls.incrementAndGet() == 2) {
            // Longer than the stall timeout, which is 2 s for 150 addresses.
            Blocking.sleep(Duration.ofSeconds(3));
          }
          return "rejected";
        };
    try (var server = new FakeServer(List.of(), watches)) {
      List<String> addresses = Collections.nCopies(150, server.address().toString());
      var builder = patientClient().addresses(addresses.toArray(String[]::new));
      try (var client = builder.token(token).build()) {
        var failure = assertThrows(QuorateException.class, () -> client.watch("/a"));
        assertEquals(Reason.AUTH_FAILED, failure.reason());
        if (Strict.IS_ON) {
          assertEquals(1, watches.streams.get());
        }
      }
    }
  }

  @Test
  void registrationWaitsLongerBeforeEachSessionWhileItsWatchesAreRejected()
      throws IOException, InterruptedException {
    var sessions = new FakeSessions(SessionState.SESSION_STATE_ALIVE);
    var watches = new RejectedWatches(Status.PERMISSION_DENIED);
    try (var server = new FakeServer(List.of(FakeServer.SUCCESS), sessions, watches);
        var client = connect(server)) {
      Services services = client.services("/services");
      Registration registration = services.register("search", "host-7", new byte[0], LONG);
      until(() -> watches.streams.get() > 1);
      // With waits of at most 100 ms, this time would add more than 20 sessions.
      Thread.sleep(2_000);
      int streams = watches.streams.get();
      assertTrue(streams < 20, () -> streams + " sessions");
      registration.close();
    }
  }

  @Test
  void onlyAnInterruptedWriteMayHaveBeenApplied() throws IOException {
    try (var server = new FakeServer(List.of(FakeServer.SILENCE));
        var client = connect(server)) {
      CompletableFuture<Created> first = client.async().create("/a", "");
      until(() -> !server.requests.isEmpty());
      Thread.currentThread().interrupt();
      var read =
          assertThrows(QuorateException.class, () -> Blocking.await(new CompletableFuture<>()));
      assertEquals(Reason.CLOSED, read.reason());
      assertFalse(read.maybeApplied());
      var write = assertThrows(QuorateException.class, () -> Blocking.await(first));
      assertEquals(Reason.CLOSED, write.reason());
      assertTrue(write.maybeApplied());
      assertTrue(Thread.interrupted());
    }
  }

  @Test
  void lossDuringWorkThatThrowsAnErrorLeavesNoInterrupt() {
    var lost = new CompletableFuture<QuorateException>();
    LossInterrupt.Work<RuntimeException> work =
        () -> {
          lost.complete(QuorateException.of(Reason.SESSION_EXPIRED, "for the test"));
          throw new AssertionError("for the test");
        };
    assertThrows(AssertionError.class, () -> LossInterrupt.run(lost, work));
    assertFalse(Thread.interrupted());
  }

  @Test
  void cancelledListOfChildrenRequestsNoFurtherPage() throws IOException, InterruptedException {
    var pages = new AtomicInteger();
    try (var server =
            new FakeServer(List.of()) {
              @Override
              public void listChildren(
                  ListChildrenRequest request, StreamObserver<ListChildrenResponse> reply) {
                var page = ListChildrenResponse.newBuilder().setMore(true);
                if (request.getPath().equals("/endless")) {
                  pages.incrementAndGet();
                  page.addChildrenBuilder().setName("a");
                }
                reply.onNext(page.build());
                reply.onCompleted();
              }
            };
        var client = connect(server)) {
      // A page without children ends the list, although it announces another page.
      assertEquals(List.of(), client.children("/empty"));
      CompletableFuture<List<Child>> list = client.async().children("/endless");
      until(() -> pages.get() >= 3);
      list.cancel(true);
      // One request can be on its way, and the next one about to be cancelled.
      int pagesMax = pages.get() + 2;
      for (int i = 0; i < 20; i++) {
        client.children("/empty");
      }
      assertTrue(pages.get() <= pagesMax);
    }
  }

  @Test
  void failedListenerGetsTheNextValue() {
    var listeners = new Listeners<Integer>(Runnable::run);
    var last = new int[1];
    listeners.add(
        value -> {
          last[0] = value;
          throw new AssertionError("for the test");
        });
    listeners.publish(1);
    listeners.publish(2);
    assertEquals(2, last[0]);
  }
}
