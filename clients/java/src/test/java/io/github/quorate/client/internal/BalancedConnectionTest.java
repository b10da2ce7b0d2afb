package io.github.quorate.client.internal;

import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.internal.GrpcFailuresTest.info;
import static io.github.quorate.client.internal.TestCalls.create;
import static io.github.quorate.client.internal.TestCalls.get;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;

import io.github.quorate.client.internal.FakeChannels.Stream;
import io.github.quorate.client.internal.proto.CommonProto.ErrorReason;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.CommonProto.SessionCredential;
import io.github.quorate.client.internal.proto.SessionProto.ChannelOperation;
import io.github.quorate.client.internal.proto.SessionProto.SessionState;
import io.github.quorate.client.internal.proto.ZnodeProto.CreateResponse;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The fake server stands for a proxy that passes the streams of a connection to two servers. */
class BalancedConnectionTest {
  private static final ReplyHeader OF_SECOND = FakeServer.HEADER.toBuilder().setServerId(2).build();

  private FakeServer server;
  private Transport transport;
  private Calls calls;

  @AfterEach
  void stop() {
    transport.close();
    server.close();
  }

  private void connect(Duration stallTimeout) {
    transport = FakeServer.transport(stallTimeout, server.address());
    calls = new Calls(transport).withTimeout(LONG);
  }

  private Connection connection() {
    return transport.connections().forCalls().get().join();
  }

  /** Returns a balanced connection, on which the first Channel for reads has a fault. */
  private Connection start(Duration stallTimeout, BiConsumer<Stream, ChannelOperation> fault)
      throws Exception {
    var channels = FakeChannels.automatic();
    var faulty = new AtomicReference<Stream>();
    channels.onOperation =
        (stream, operation) -> {
          if (operation.hasGet()) {
            faulty.compareAndSet(null, stream);
          }
          if (stream == faulty.get()) {
            fault.accept(stream, operation);
          } else {
            stream.succeed(operation);
          }
        };
    server = new FakeServer(List.of(), channels);
    connect(stallTimeout);
    create(calls).get();
    channels.header = OF_SECOND;
    create(calls).get();
    return connection();
  }

  @Test
  void onlyTheChannelOfAServerWithoutALeaderIsReplaced() throws Exception {
    Connection before =
        start(LONG, (stream, read) -> stream.fail(read, ErrorReason.ERROR_REASON_UNAVAILABLE));
    get(calls).get();
    assertSame(before, connection());
  }

  @Test
  void onlyTheChannelOfAServerThatHangsIsReplaced() throws Exception {
    Connection before = start(Duration.ofSeconds(4), (stream, read) -> {});
    CompletableFuture<Long> read = get(calls);
    while (!read.isDone()) {
      create(calls).get();
      Thread.sleep(50);
    }
    read.get();
    assertSame(before, connection());
  }

  @Test
  void connectionIsLeftIfNoServerReplies() throws Exception {
    Connection before = start(Duration.ofSeconds(1), (stream, read) -> {});
    get(calls).get();
    assertNotSame(before, connection());
  }

  private static void replyAsSecond(StreamObserver<CreateResponse> reply) {
    reply.onNext(CreateResponse.newBuilder().setHeader(OF_SECOND).build());
    reply.onCompleted();
  }

  @Test
  void unaryCallThatStallsBringsChannelsBack() throws Exception {
    var channels = FakeChannels.automatic();
    server =
        new FakeServer(
            List.of(BalancedConnectionTest::replyAsSecond, FakeServer.SILENCE, FakeServer.SUCCESS),
            channels);
    connect(Duration.ofSeconds(4));
    Connection before = connection();
    before.useUnaryCalls();
    create(calls).get();
    var write = create(calls);
    while (!write.isDone()) {
      before.onReply(FakeServer.HEADER);
      before.servers().recordAnsweredCall(System.nanoTime());
      Thread.sleep(50);
    }
    write.get();
    assertEquals(1, channels.opened.get());
    assertSame(before, connection());
  }

  @Test
  void onlyTheStreamOfKeepAlivesIsReplaced() throws Exception {
    var sessions = new FakeSessions(SessionState.SESSION_STATE_ALIVE);
    sessions.onKeepAlive =
        () -> {
          sessions.onKeepAlive = () -> {};
          throw GrpcFailuresTest.status(Status.Code.UNAVAILABLE, info("UNAVAILABLE").build());
        };
    server =
        new FakeServer(
            List.of(FakeServer.SUCCESS, BalancedConnectionTest::replyAsSecond), sessions);
    connect(LONG);
    create(calls).get();
    create(calls).get();
    Connection before = connection();
    var session = SessionCredential.getDefaultInstance();
    try (var keeper = SessionKeeper.start(transport, session, LONG, 0, state -> {}, () -> 0)) {
      sessions.keepAlives.acquire(2);
      assertSame(before, connection());
    }
  }
}
