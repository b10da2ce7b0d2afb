package io.github.quorate.client.internal;

import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.until;
import static io.github.quorate.client.internal.GrpcFailuresTest.info;
import static io.github.quorate.client.internal.TestCalls.create;
import static io.github.quorate.client.internal.TestCalls.get;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;

import io.github.quorate.client.Event;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.internal.FakeChannels.Stream;
import io.github.quorate.client.internal.proto.CommonProto.ErrorReason;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.CommonProto.SessionCredential;
import io.github.quorate.client.internal.proto.LockProto.ObserveRequest;
import io.github.quorate.client.internal.proto.LockProto.ObserveResponse;
import io.github.quorate.client.internal.proto.LockServiceGrpc;
import io.github.quorate.client.internal.proto.SessionProto.ChannelOperation;
import io.github.quorate.client.internal.proto.SessionProto.KeepAliveResponse;
import io.github.quorate.client.internal.proto.SessionServiceGrpc;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreate;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreated;
import io.github.quorate.client.internal.proto.WatchProto.WatchItem;
import io.github.quorate.client.internal.proto.WatchProto.WatchResponse;
import io.github.quorate.client.internal.proto.WatchServiceGrpc;
import io.grpc.BindableService;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerMethodDefinition;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/**
 * The fake server stands for a proxy. Server 2 has a watch, a followed leader and a session, and
 * server 1 has another watch and gets all later streams.
 */
class GivenUpServerTest implements WatchListener {
  private static final List<String> ALL = List.of("KeepAlive", "Observe", "Watch");

  private final FakeChannels channels = FakeChannels.automatic();
  private final List<ServerCall<?, ?>> streams = new CopyOnWriteArrayList<>();

  /** Has a permit for each stream whose first reply the client has handled. */
  private final Semaphore started = new Semaphore(0);

  private volatile ReplyHeader header = of(2);
  private FakeServer server;
  private Transport transport;
  private Calls calls;
  private SessionKeeper keeper;
  private Connection balanced;

  private static ReplyHeader of(int serverId) {
    return FakeServer.HEADER.toBuilder().setServerId(serverId).build();
  }

  /** Returns a method whose streams send one message, and stay open. */
  private <Q, R> ServerMethodDefinition<Q, R> quiet(
      MethodDescriptor<Q, R> method, Function<ReplyHeader, R> reply) {
    return ServerMethodDefinition.create(
        method,
        (call, headers) -> {
          call.sendHeaders(new Metadata());
          R message = reply.apply(header);
          streams.add(call);
          call.sendMessage(message);
          return new ServerCall.Listener<>() {};
        });
  }

  private static BindableService service(ServerMethodDefinition<?, ?>... methods) {
    var service =
        ServerServiceDefinition.builder(methods[0].getMethodDescriptor().getServiceName());
    List.of(methods).forEach(service::addMethod);
    return service::build;
  }

  private void start(Duration stallTimeout) throws Exception {
    var created = WatchItem.newBuilder().setCreated(WatchCreated.newBuilder().setZxid(1));
    server =
        new FakeServer(
            List.of(),
            service(
                channels.bindService().getMethods().iterator().next(),
                quiet(
                    SessionServiceGrpc.getKeepAliveMethod(),
                    own -> KeepAliveResponse.newBuilder().setHeader(own).build())),
            service(
                quiet(
                    WatchServiceGrpc.getWatchMethod(),
                    own -> WatchResponse.newBuilder().setHeader(own).addItems(created).build())),
            service(
                quiet(
                    LockServiceGrpc.getObserveMethod(),
                    own -> ObserveResponse.newBuilder().setHeader(own).build())));
    transport = FakeServer.transport(stallTimeout, server.address());
    calls = new Calls(transport).withTimeout(LONG);
    var session = SessionCredential.getDefaultInstance();
    // A session that was opened earlier shows by its time left that a reply has extended it.
    long openedAt = -LONG.toNanos() / 2;
    keeper = SessionKeeper.start(transport, session, LONG, openedAt, state -> {}, () -> 0);
    until(() -> keeper.health().check().equals(LONG));
    watch();
    var poll =
        new LongPoll<ObserveResponse>(
            LONG,
            state -> {
              started.release();
              return false;
            });
    var unused =
        calls.poll(Rpc.OBSERVE, options -> ObserveRequest.getDefaultInstance(), poll, last -> last);
    started.acquire(2);
    header = of(1);
    watch();
    started.acquire();
    balanced = transport.connections().forCalls().get().join();
  }

  private void watch() {
    WatchStream.open(transport, WatchCreate.newBuilder().setPath("/a").build(), this);
  }

  @Override
  public void onStarted(long zxid) {
    started.release();
  }

  @Override
  public boolean onEvents(List<Event> events) {
    return true;
  }

  @Override
  public void onEnd(@Nullable QuorateException failure) {}

  @AfterEach
  void stop() {
    keeper.close();
    transport.close();
    server.close();
  }

  /** Makes a read whose first Channel is at server 2 and has a fault, while server 1 serves. */
  private void readWith(BiConsumer<Stream, ChannelOperation> fault) throws Exception {
    var faulty = new AtomicReference<Stream>();
    channels.header = of(2);
    channels.onOperation =
        (stream, operation) -> {
          if (faulty.compareAndSet(null, stream)) {
            fault.accept(stream, operation);
            channels.header = of(1);
          } else {
            stream.succeed(operation);
          }
        };
    CompletableFuture<Long> read = get(calls);
    until(() -> channels.header.equals(of(1)));
    while (!read.isDone()) {
      create(calls).get();
      Thread.sleep(50);
    }
    read.get();
  }

  /** Returns the first stream of a method. */
  private ServerCall<?, ?> first(String method) {
    return streams.stream().filter(call -> methodOf(call).equals(method)).findFirst().get();
  }

  private static String methodOf(ServerCall<?, ?> call) {
    return call.getMethodDescriptor().getBareMethodName();
  }

  private void assertReopened(List<String> methods) throws Exception {
    until(() -> streams.size() >= 4 + methods.size());
    create(calls).get();
    assertEquals(methods, streams.stream().skip(4).map(call -> methodOf(call)).sorted().toList());
    assertFalse(streams.get(3).isCancelled());
    assertSame(balanced, transport.connections().forCalls().get().join());
  }

  /** Asks the connection as well, because a stream that it has ended is reopened only later. */
  private void assertOthersStay(List<String> failed) throws Exception {
    assertReopened(failed);
    assertEquals(ALL.size() - failed.size(), balanced.servers().takeStreamsOf(2).size());
  }

  private void failAsUnavailable(String method) {
    var status = GrpcFailuresTest.status(Status.Code.UNAVAILABLE, info("UNAVAILABLE").build());
    first(method).close(status.getStatus(), status.getTrailers());
  }

  @Test
  void streamsLeaveTheServerOfAChannelThatStalls() throws Exception {
    start(Duration.ofSeconds(4));
    readWith((stream, read) -> {});
    assertReopened(ALL);
  }

  @Test
  void callLeavesAServerThatIsGivenUp() throws Exception {
    start(LONG);
    channels.header = of(1);
    create(calls).get();
    var isSent = new CompletableFuture<Boolean>();
    channels.header = of(3);
    channels.onOperation = (stream, operation) -> isSent.complete(true);
    CompletableFuture<Long> read = get(calls);
    isSent.get();
    channels.header = of(1);
    channels.onOperation = Stream::succeed;
    balanced.endStreamsOf(3);
    until(read::isDone);
    read.get();
    create(calls).get();
    assertEquals(3, channels.opened.get());
    assertReopened(List.of());
  }

  @Test
  void channelThatIsUnavailableEndsNoStream() throws Exception {
    start(LONG);
    readWith((stream, read) -> stream.fail(read, ErrorReason.ERROR_REASON_UNAVAILABLE));
    assertOthersStay(List.of());
  }

  @Test
  void keepAliveThatIsUnavailableEndsNoOther() throws Exception {
    start(LONG);
    failAsUnavailable("KeepAlive");
    assertOthersStay(List.of("KeepAlive"));
  }

  @Test
  void watchThatIsUnavailableEndsNoOther() throws Exception {
    start(LONG);
    failAsUnavailable("Watch");
    assertOthersStay(List.of("Watch"));
  }

  @Test
  void followedLeaderThatIsUnavailableEndsNoOther() throws Exception {
    start(LONG);
    failAsUnavailable("Observe");
    assertOthersStay(List.of("Observe"));
  }

  @Test
  void streamThatAProxyCutsEndsNoOther() throws Exception {
    start(LONG);
    first("Watch").close(Status.UNAVAILABLE, new Metadata());
    assertReopened(List.of("Watch"));
  }
}
