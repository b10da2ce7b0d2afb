package io.github.quorate.client.internal;

import static io.github.quorate.client.Waiting.LONG;
import static io.github.quorate.client.Waiting.until;
import static io.github.quorate.client.internal.GrpcFailuresTest.info;
import static io.github.quorate.client.internal.TestCalls.create;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.internal.FakeChannels.Stream;
import io.grpc.Status;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The choice between Channels and unary calls, and the limits of proxies. */
class ConnectionTest {
  private static final String UNARY = "/a";

  private final FakeChannels channels = FakeChannels.automatic();
  private FakeServer server;

  @BeforeEach
  void start() throws IOException {
    server = new FakeServer(List.of(FakeServer.SUCCESS), channels);
  }

  @AfterEach
  void stop() {
    server.close();
  }

  private Transport transport(Duration probeTimeout, Duration probeInterval) {
    var times = new ChannelTimes(probeTimeout, probeInterval, LONG);
    return FakeServer.transport(
        new Credentials(null, null), LONG, Network.ofSystem(), times, server.address());
  }

  private static void awaitChannel(Transport transport) {
    until(() -> create(transport).join().equals(FakeChannels.PATH));
  }

  @Test
  void callsAreUnaryUntilTheProbeHasItsReply() throws Exception {
    var probed = new CompletableFuture<Stream>();
    channels.onProbe = probed::complete;
    try (var transport = transport(Duration.ofMillis(20), LONG)) {
      assertEquals(UNARY, create(transport).get());
      assertEquals(UNARY, create(transport).get());
      probed.get().confirm();
      awaitChannel(transport);
      assertEquals(1, channels.opened.get());
    }
  }

  @Test
  void callsAreUnaryIfAProxyOrAQuotaRefusesTheStream() throws Exception {
    for (Consumer<Stream> refusal :
        List.<Consumer<Stream>>of(
            stream -> stream.cut(Status.OK),
            stream -> stream.cut(Status.UNAVAILABLE),
            stream -> stream.cut(Status.PERMISSION_DENIED),
            stream -> stream.end(Status.Code.RESOURCE_EXHAUSTED, info("QUOTA_EXCEEDED")))) {
      channels.onProbe = refusal;
      channels.opened.set(0);
      try (var transport = transport(LONG, LONG)) {
        for (int i = 0; i < 3; i++) {
          assertEquals(UNARY, create(new Calls(transport).withIds(null)).get());
        }
        assertEquals(1, channels.opened.get());
      }
    }
  }

  @Test
  void laterProbeDelaysNoCallAndEndsUnaryCalls() throws Exception {
    channels.onProbe = stream -> stream.cut(Status.UNIMPLEMENTED);
    try (var transport = transport(LONG, Duration.ofMillis(100))) {
      assertEquals(UNARY, create(transport).get());
      var probed = new CompletableFuture<Stream>();
      channels.onProbe = probed::complete;
      while (!probed.isDone()) {
        assertEquals(UNARY, create(transport).get());
      }
      channels.onProbe = Stream::confirm;
      awaitChannel(transport);
    }
  }

  @Test
  void onlyChannelsThroughAProxyEndBeforeAMillionBytes() throws Exception {
    channels.isProxied = true;
    writeThreeMegabytes();
    assertEquals(4, channels.opened.getAndSet(0));
    assertTrue(channels.bytesMax.get() <= 1_000_000, channels.bytesMax + " bytes");

    channels.isProxied = false;
    writeThreeMegabytes();
    assertEquals(1, channels.opened.get());
  }

  private void writeThreeMegabytes() throws Exception {
    try (var transport = transport(LONG, LONG)) {
      var calls = new Calls(transport);
      List<CompletableFuture<String>> writes = new ArrayList<>();
      for (int i = 0; i < 30; i++) {
        writes.add(create(calls, 100_000));
      }
      for (CompletableFuture<String> write : writes) {
        assertEquals(FakeChannels.PATH, write.get());
      }
    }
  }
}
