package io.github.quorate.client.internal;

import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.until;
import static io.github.quorate.client.internal.TestCalls.create;
import static io.github.quorate.client.internal.TestCalls.failure;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;

import io.github.quorate.client.internal.http2.SlowTransfers;
import io.github.quorate.client.internal.proto.CommonProto.RequestOptions;
import io.github.quorate.client.internal.proto.CommonProto.SessionCredential;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeRequest;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** The first call after a pause, with one address and a stall timeout that does not pass. */
@Execution(ExecutionMode.CONCURRENT)
class IdleConnectionIT {
  /** Longer than the check takes to give up a dropped connection. */
  private static final Duration AFTER_CHECK = Duration.ofSeconds(6);

  private final FakeChannels channels = FakeChannels.automatic();
  private FakeServer server;
  private ThrottlingProxy proxy;
  private Transport transport;
  private Connection idle;

  private void callAndPause(Duration connectTimeout) throws Exception {
    call(connectTimeout);
    pause();
  }

  private void call(Duration connectTimeout) throws Exception {
    server = new FakeServer(List.of(), channels);
    proxy = new ThrottlingProxy(server.address().port());
    transport =
        new Transport(
            new Settings(
                List.of(proxy.address()),
                () -> null,
                /* serverName= */ null,
                new Credentials(null, null),
                connectTimeout,
                LONG,
                /* failFast= */ false,
                Network.ofSystem(),
                FakeServer.PATIENT,
                StartRules.DEFAULT));
    create(transport).get();
    idle = connection();
  }

  private static void pause() throws InterruptedException {
    Thread.sleep(IdleCheck.IDLE_AFTER.toMillis() + 100);
  }

  @AfterEach
  void stop() throws Exception {
    transport.close();
    proxy.close();
    server.close();
  }

  private Connection connection() {
    return transport.connections().forCalls().get().join();
  }

  @Test
  void droppedConnectionIsReplaced() throws Exception {
    callAndPause(LONG);
    proxy.dropConnections();
    assertEquals(FakeChannels.PATH, create(transport).get());
    assertNotSame(idle, connection());
  }

  @Test
  void checkOutlastsACallWithAShortDeadline() throws Exception {
    callAndPause(LONG);
    proxy.dropConnections();
    failure(create(new Calls(transport).withTimeout(Duration.ofMillis(500))));
    assertEquals(FakeChannels.PATH, create(transport).get());
    assertNotSame(idle, connection());
  }

  @Test
  void serverThatPausesKeepsItsConnection() throws Exception {
    callAndPause(Duration.ofSeconds(4));
    proxy.isPaused = number -> true;
    CompletableFuture<String> write = create(transport);
    proxy.secondClosed.get();
    proxy.isPaused = number -> false;
    assertEquals(FakeChannels.PATH, write.get());
    assertSame(idle, connection());
    assertEquals(2, proxy.connections.get());
  }

  @Test
  void throwawayConnectionEndsWhenAByteArrives() throws Exception {
    CompletableFuture<String> write = awaitThrowawayConnection();
    proxy.isPaused = number -> number == 2;
    assertEquals(FakeChannels.PATH, write.get());
    proxy.secondClosed.get();
    assertSame(idle, connection());
  }

  @Test
  void throwawayConnectionEndsWithTheClient() throws Exception {
    var unused = awaitThrowawayConnection();
    transport.close();
    proxy.secondClosed.get();
  }

  /** Returns the write for which the client checks a paused server. */
  private CompletableFuture<String> awaitThrowawayConnection() throws Exception {
    callAndPause(LONG);
    proxy.isPaused = number -> true;
    CompletableFuture<String> write = create(transport);
    until(() -> proxy.connections.get() == 2);
    return write;
  }

  @Test
  void writeOfASessionKeepsItsConnection() throws Exception {
    callAndPause(LONG);
    proxy.isPaused = number -> number == 1;
    assertOutlastsCheck(create(ofSession()));
    assertEquals(1, proxy.connections.get());
  }

  @Test
  void writeWithoutARequestIdKeepsItsConnection() throws Exception {
    callAndPause(LONG);
    proxy.isPaused = number -> number == 1;
    assertOutlastsCheck(create(new Calls(transport).withIds(null)));
  }

  @Test
  void writeOfASessionEndsARunningCheck() throws Exception {
    var unused = awaitThrowawayConnection();
    CompletableFuture<String> write = create(ofSession());
    proxy.isPaused = number -> number == 1;
    assertOutlastsCheck(write);
  }

  @Test
  void treeInProgressKeepsItsConnection() throws Exception {
    call(LONG);
    proxy.isPaused = number -> number == 1;
    var request = StreamTreeRequest.getDefaultInstance();
    var unused = new Calls(transport).collect(Rpc.STREAM_TREE, options -> request, List::size);
    pause();
    assertOutlastsCheck(create(transport));
  }

  private Calls ofSession() {
    var session = SessionCredential.newBuilder().setSessionId(7);
    return new Calls(transport)
        .withOptions(RequestOptions.newBuilder().setSession(session).build())
        .withIds(RequestIds.forSession());
  }

  /** Lets the paused server continue only after a check would have closed its connection. */
  private void assertOutlastsCheck(CompletableFuture<String> write) throws Exception {
    Thread.sleep(AFTER_CHECK.toMillis());
    proxy.isPaused = number -> false;
    assertEquals(FakeChannels.PATH, write.get());
    assertSame(idle, connection());
  }

  /** The upload takes 7 s, and the server opens its window only for the whole request. */
  @Test
  void slowUploadKeepsItsConnection() throws Exception {
    callAndPause(LONG);
    assertEquals(FakeChannels.PATH, create(new Calls(transport), 700_000).get());
    assertSame(idle, connection());
  }

  /** The window updates for an earlier upload can be further apart than the check waits. */
  @Test
  void connectionWithASlowTransferIsNotIdle() throws Exception {
    callAndPause(LONG);
    proxy.dropConnections();
    SlowTransfers.move(idle.channel());
    failure(create(new Calls(transport).withTimeout(AFTER_CHECK)));
    assertSame(idle, connection());
  }

  @Test
  void slowServerKeepsItsConnection() throws Exception {
    callAndPause(LONG);
    var reply = new CompletableFuture<Runnable>();
    channels.onOperation = (stream, operation) -> reply.complete(() -> stream.succeed(operation));
    CompletableFuture<String> write = create(transport);
    Thread.sleep(AFTER_CHECK.toMillis());
    assertSame(idle, connection());
    reply.get().run();
    assertEquals(FakeChannels.PATH, write.get());
  }
}
