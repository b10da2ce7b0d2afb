package io.github.quorate.client.internal;

import static io.github.quorate.client.Ports.freeAddress;
import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.until;
import static io.github.quorate.client.internal.FakeServer.transport;
import static io.github.quorate.client.internal.TestCalls.create;
import static io.github.quorate.client.internal.TestCalls.failure;
import static java.util.Collections.nCopies;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import io.github.quorate.client.Strict;
import io.github.quorate.client.internal.proto.CommonProto.RequestId;
import io.github.quorate.client.internal.proto.CommonProto.RequestOptions;
import io.github.quorate.client.internal.proto.CommonProto.SessionCredential;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeResponse;
import io.grpc.Context;
import io.grpc.Deadline;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

class RetryingCallTest {
  /** Loads the classes of the gRPC library, which can take seconds. */
  @BeforeAll
  static void warmUp() throws IOException {
    try (var server = new FakeServer(List.of(FakeServer.SUCCESS));
        var transport = transport(LONG, server.address())) {
      create(transport).join();
    }
  }

  /** Returns the calls of a session. */
  private static Calls sessionCalls(Transport transport) {
    var session = SessionCredential.newBuilder().setSessionId(7);
    return new Calls(transport)
        .withOptions(RequestOptions.newBuilder().setSession(session).build())
        .withIds(RequestIds.forSession());
  }

  @Test
  void writeIsSentAgainWithTheSameId() throws IOException {
    try (var server =
            new FakeServer(List.of(FakeServer.failure(Status.UNAVAILABLE), FakeServer.SUCCESS));
        var transport = transport(LONG, server.address())) {
      assertEquals("/a", create(transport).join());
      assertEquals(2, server.requests.size());
      assertEquals(
          server.requests.get(0).getOptions().getRequestId(),
          server.requests.get(1).getOptions().getRequestId());
    }
  }

  @Test
  void errorOfAnotherEnsembleReplacesTheObservedState() throws IOException {
    var info =
        GrpcFailuresTest.info("ZXID_UNKNOWN")
            .putMetadata("cluster_id", "0x2")
            .putMetadata("zxid", "0x3")
            .build();
    var unknown = GrpcFailuresTest.status(Status.Code.OUT_OF_RANGE, info);
    try (var server = new FakeServer(List.of(FakeServer.SUCCESS, reply -> reply.onError(unknown)));
        var transport = transport(LONG, server.address())) {
      create(transport).join();
      assertEquals(1, transport.newestState().getClusterId());
      assertEquals(Reason.ZXID_UNKNOWN, failure(create(transport)).reason());
      assertEquals(2, transport.newestState().getClusterId());
      assertEquals(3, transport.newestState().getZxid());
    }
  }

  @Test
  @Strict
  void strictCallWithoutAReplyFailsAtItsDeadline() throws IOException {
    try (var server = new FakeServer(List.of(FakeServer.SILENCE));
        var transport = transport(Duration.ofMillis(500), server.address())) {
      long began = System.nanoTime();
      QuorateException failure = failure(create(transport));
      long elapsed = Duration.ofNanos(System.nanoTime() - began).toMillis();
      assertEquals(Reason.TIMEOUT, failure.reason());
      assertTrue(failure.maybeApplied() || server.requests.isEmpty());
      assertTrue(elapsed >= 400, elapsed + " ms");
      if (Strict.IS_ON) {
        assertTrue(failure.maybeApplied());
        assertTrue(elapsed < transport.settings().stallTimeout().toMillis(), elapsed + " ms");
      }
    }
  }

  @Test
  @Strict
  void strictCallsEndAtTheirDeadlineWhileTheTokenFunctionBlocks() throws IOException {
    var first = new CompletableFuture<String>();
    var second = new CompletableFuture<String>();
    var results = List.of(first, second).iterator();
    var credentials = new Credentials(() -> results.next().join(), null);
    var rejection = FakeServer.failure(Status.UNAUTHENTICATED);
    try (var server =
            new FakeServer(
                List.of(
                    reply -> (second.isDone() ? FakeServer.SUCCESS : rejection).accept(reply)));
        var transport = transport(credentials, Duration.ofSeconds(1), server.address())) {
      QuorateException failure = failure(create(transport));
      assertEquals(Reason.TIMEOUT, failure.reason());
      assertFalse(failure.maybeApplied());
      first.complete("first");
      Reason reason = failure(create(transport)).reason();
      second.complete("second");
      assertEquals("/a", create(new Calls(transport).withTimeout(LONG)).join());
      if (Strict.IS_ON) {
        assertEquals(Reason.AUTH_FAILED, reason);
        assertEquals(2, server.requests.size());
      }
    }
  }

  @Test
  @Strict
  void strictSilentServerIsLeftInTime() throws IOException {
    try (var silent = new FakeServer(List.of(FakeServer.SUCCESS, FakeServer.SILENCE));
        var other = new FakeServer(List.of(FakeServer.SUCCESS));
        var transport = transport(Duration.ofSeconds(4), silent.address(), other.address())) {
      Calls calls = Strict.IS_ON ? new Calls(transport) : new Calls(transport).withTimeout(LONG);
      assertEquals("/a", create(calls).join());
      assertEquals("/a", create(calls).join());
      if (Strict.IS_ON) {
        assertEquals(2, silent.requests.size());
        assertEquals(1, other.requests.size());
      }
    }
  }

  @Test
  void secondServerWithoutALeaderIsLeftAtOnce() throws IOException {
    var status =
        GrpcFailuresTest.status(
            Status.Code.UNAVAILABLE, GrpcFailuresTest.info("UNAVAILABLE").build());
    try (var first = new FakeServer(nCopies(100, reply -> reply.onError(status)));
        var second = new FakeServer(nCopies(100, reply -> reply.onError(status)));
        var third = new FakeServer(List.of(FakeServer.SUCCESS));
        var transport = transport(LONG, first.address(), second.address(), third.address())) {
      assertEquals("/a", create(transport).join());
      assertTrue(first.requests.size() > 1);
      assertEquals(1, second.requests.size());
    }
  }

  @Test
  @Strict.Only
  void strictTimeBeforeTheRequestDoesNotCountAsSilenceOfTheServer() throws IOException {
    var credentials =
        new Credentials(
            () -> {
              pause(Duration.ofMillis(1_500));
              return "token";
            },
            null);
    try (var server = new FakeServer(List.of(FakeServer.SILENCE));
        var transport =
            transport(credentials, Duration.ofMillis(2_200), server.address(), server.address())) {
      assertEquals(Duration.ofMillis(1_100), transport.settings().stallTimeout());
      ConnectionManager connections = transport.connections().forCalls();
      Connection first = connections.get().join();
      assertEquals(Reason.TIMEOUT, failure(create(transport)).reason());
      assertEquals(1, server.requests.size());
      assertEquals(first, connections.get().join());
    }
  }

  @Test
  void callsWithoutATimeLimitHaveAStallTimeout() {
    var address = new Address("127.0.0.1", 1, false);
    try (var transport = transport(Duration.ofDays(36_500), address, address)) {
      assertEquals(Duration.ofSeconds(5), transport.settings().stallTimeout());
    }
  }

  @Test
  @Strict.Only
  void strictStreamEndsOnlyWhenItIsSilentForTheStallTimeout() throws IOException {
    var deadlines = new ArrayList<Deadline>();
    try (var server =
            new FakeServer(List.of()) {
              @Override
              public void streamTree(
                  StreamTreeRequest request, StreamObserver<StreamTreeResponse> reply) {
                deadlines.add(Context.current().getDeadline());
                for (int i = 0; i < 4; i++) {
                  pause(Duration.ofMillis(400));
                  reply.onNext(StreamTreeResponse.newBuilder().setHeader(HEADER).build());
                }
                reply.onCompleted();
              }
            };
        var transport =
            transport(
                Duration.ofSeconds(3), server.address(), server.address(), server.address())) {
      assertEquals(Duration.ofSeconds(1), transport.settings().stallTimeout());
      var request = StreamTreeRequest.newBuilder().setPath("/").build();
      assertEquals(
          4, new Calls(transport).collect(Rpc.STREAM_TREE, options -> request, List::size).join());
      assertEquals(1, deadlines.size());
      long remaining = deadlines.get(0).timeRemaining(TimeUnit.MILLISECONDS);
      assertTrue(remaining > 0, "the deadline is the caller's, not the stall timeout");
    }
  }

  private static void pause(Duration time) {
    try {
      Thread.sleep(time.toMillis());
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  @Test
  void writeIsFinishedBeforeTheCallbacksOfItsCaller() throws IOException {
    var mayReply = new CompletableFuture<Void>();
    try (var server =
            new FakeServer(
                List.of(
                    reply -> mayReply.thenRun(() -> FakeServer.SUCCESS.accept(reply)),
                    FakeServer.SILENCE));
        var transport = transport(LONG, server.address())) {
      var calls = new Calls(transport);
      RequestIds ids = calls.ids();
      CompletableFuture<Long> done = create(calls).thenApply(path -> ids.finishedThrough());
      mayReply.complete(null);
      assertEquals(1, done.join());

      CompletableFuture<String> cancelled = create(calls);
      CompletableFuture<Long> finished = cancelled.handle((path, failure) -> ids.finishedThrough());
      cancelled.cancel(true);
      assertEquals(2, finished.join());
    }
  }

  @Test
  void writeThatIsCancelledWhileItWaitsKeepsNoId() throws IOException {
    try (var server = new FakeServer(List.of(FakeServer.SUCCESS));
        var transport = transport(LONG, server.address())) {
      var calls = new Calls(transport);
      RequestIds ids = calls.ids();
      List<RequestId> earlier = new ArrayList<>();
      for (int i = 0; i < RequestIds.WINDOW; i++) {
        earlier.add(ids.begin().join());
      }
      create(calls).cancel(true);
      // Callbacks may block, so they must not run in the thread of the JVM's timers.
      var late = create(calls.withTimeout(Duration.ofMillis(300)));
      Thread thread = late.handle((path, failure) -> Thread.currentThread()).join();
      assertTrue(
          thread.equals(Thread.currentThread()) || thread.getName().startsWith("quorate-client-"),
          thread.getName());
      earlier.forEach(ids::finish);
      assertEquals("/a", create(calls).join());
      assertEquals(ids.last(), ids.finishedThrough());
    }
  }

  @Test
  @Strict
  void strictWriteOfASessionIsNotSentAgainAfterALaterOne() throws IOException {
    var info = ErrorInfo.newBuilder().setDomain("quorate").setReason("UNAVAILABLE").build();
    var delay = com.google.protobuf.Duration.newBuilder().setNanos(500_000_000).build();
    var unavailable =
        com.google.rpc.Status.newBuilder()
            .setCode(Status.Code.UNAVAILABLE.value())
            .addDetails(Any.pack(info))
            .addDetails(Any.pack(RetryInfo.newBuilder().setRetryDelay(delay).build()))
            .build();
    var refusal = StatusProto.toStatusRuntimeException(unavailable);
    var mayRefuse = new CompletableFuture<Void>();
    try (var server =
            new FakeServer(
                List.of(
                    reply -> mayRefuse.thenRun(() -> reply.onError(refusal)), FakeServer.SUCCESS));
        var transport = transport(LONG, server.address())) {
      Calls calls = sessionCalls(transport);
      CompletableFuture<String> first = create(calls);
      until(() -> !server.requests.isEmpty());
      if (Strict.IS_ON) {
        // The later write begins while the first one waits for its next attempt.
        mayRefuse.complete(null);
        pause(Duration.ofMillis(200));
      }
      assertEquals("/a", create(calls).join());
      mayRefuse.complete(null);
      QuorateException failure = failure(first);
      assertEquals(Reason.UNAVAILABLE, failure.reason());
      assertTrue(failure.maybeApplied());
      assertTrue(failure.retryAfter().isEmpty(), "another call could apply the write twice");
      assertEquals(2, server.requests.size());
    }
  }

  @Test
  void writeOfASessionIsNotSentWithANewTokenAfterALaterOne() throws IOException {
    var tokens = List.of("first", "second").iterator();
    var credentials = new Credentials(tokens::next, null);
    var rejection = FakeServer.failure(Status.UNAUTHENTICATED);
    var laterWriteIsDone = new CompletableFuture<Void>();
    try (var server =
            new FakeServer(
                List.of(
                    reply -> laterWriteIsDone.thenRun(() -> rejection.accept(reply)),
                    FakeServer.SUCCESS));
        var transport = transport(credentials, LONG, server.address())) {
      Calls calls = sessionCalls(transport);
      CompletableFuture<String> first = create(calls);
      until(() -> !server.requests.isEmpty());
      assertEquals("/a", create(calls).join());
      laterWriteIsDone.complete(null);
      assertEquals(Reason.AUTH_FAILED, failure(first).reason());
      assertEquals(2, server.requests.size());
    }
  }

  @Test
  void sessionSecretIsNotInTexts() throws IOException {
    try (var transport = transport(Duration.ofSeconds(1), new Address("127.0.0.1", 1, false))) {
      var session = SessionCredential.newBuilder().setSecret(ByteString.copyFromUtf8("secret"));
      var options = RequestOptions.newBuilder().setSession(session).build();
      String text = new Calls(transport).withOptions(options).toString();
      assertFalse(text.contains("secret"), text);
    }
  }

  @Test
  void connectionThatEndsIsNotUsedAgain() throws IOException {
    try (var server = new FakeServer(List.of(FakeServer.SUCCESS));
        var transport = transport(LONG, server.address())) {
      ConnectionManager connections = transport.connections().forCalls();
      Connection first = connections.get().join();
      assertEquals(first, connections.get().join());
      server.close();
      until(() -> !first.equals(connections.get().exceptionally(failure -> null).join()));
      assertFalse(first.isOpen());
    }
  }

  @Test
  void unreachableEnsembleIsNamed() throws IOException {
    Address closed = Address.parse(freeAddress(), false);
    try (var transport = transport(Duration.ofMillis(500), closed)) {
      failure(transport.connections().forCalls().get());
      QuorateException failure = failure(create(transport));
      assertEquals(Reason.UNREACHABLE, failure.reason());
      assertTrue(failure.getMessage().contains(closed.toString()), failure.getMessage());
    }
  }

  @Test
  void invalidHostIsSkippedAndNamed() throws IOException {
    Address invalid = Address.parse("a_b:1", true);
    try (var server = new FakeServer(List.of(FakeServer.SUCCESS));
        var transport = transport(LONG, invalid, server.address())) {
      assertEquals("/a", create(transport).join());
    }
    try (var transport = transport(Duration.ofMillis(500), invalid)) {
      failure(transport.connections().forCalls().get());
      String message = failure(create(transport)).getMessage();
      assertTrue(message.contains("a_b:1: invalid host"), message);
    }
  }

  @Test
  void cancelledCallIsNotSentAgain() throws IOException {
    try (var server = new FakeServer(List.of(FakeServer.SILENCE));
        var transport = transport(LONG, server.address())) {
      CompletableFuture<String> call = create(transport);
      until(() -> !server.requests.isEmpty());
      call.cancel(true);
      assertTrue(call.isCancelled());
      // Longer than the wait before a second attempt.
      pause(Duration.ofMillis(200));
      assertEquals(1, server.requests.size());
    }
  }
}
