package io.github.quorate.client.internal;

import static io.github.quorate.client.Waiting.until;
import static io.github.quorate.client.internal.FakeServer.transport;
import static io.github.quorate.client.internal.TestCalls.create;
import static io.github.quorate.client.internal.TestCalls.failure;
import static io.github.quorate.client.internal.TestCalls.get;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;

import com.sun.management.UnixOperatingSystemMXBean;
import io.github.quorate.client.Reason;
import java.lang.management.ManagementFactory;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Resources do not grow with the number of connections or calls. */
class LeakTest {
  /** With QUORATE_TEST_SCALE=20, the client connects 10,000 times. */
  private static final int SCALE =
      Integer.parseInt(System.getenv().getOrDefault("QUORATE_TEST_SCALE", "1"));

  /** Later than the deadlines, so that no timer ends by itself. */
  private static final Duration LONG = Duration.ofHours(1);

  /** For what the JVM and gRPC create at first use. A leak in these tests is much larger. */
  private static final long HEAP_GROWTH_MAX = 4 * 1024 * 1024;

  /** For idle threads of the client, and for the server's threads, two for each processor. */
  private static final int THREADS_MAX = 2 * Runtime.getRuntime().availableProcessors() + 50;

  private static long heap() {
    System.gc();
    return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
  }

  private static long files() {
    return ManagementFactory.getOperatingSystemMXBean() instanceof UnixOperatingSystemMXBean system
        ? system.getOpenFileDescriptorCount()
        : 0;
  }

  private static long threads() {
    return ManagementFactory.getThreadMXBean().getThreadCount();
  }

  @Test
  @Timeout(1_200)
  void reconnectionsLeakNothing() throws Exception {
    try (var server = new FakeServer(List.of(), FakeChannels.automatic());
        var transport = transport(LONG, server.address())) {
      var calls = new Calls(transport);
      reconnect(calls, 20);
      long heap = heap();
      long files = files();
      long threads = threads();
      List<WeakReference<Connection>> left = reconnect(calls, 500 * SCALE);
      // A timer or a stream would keep its connection reachable.
      until(
          () -> {
            System.gc();
            left.removeIf(connection -> connection.get() == null);
            return left.isEmpty();
          });
      until(() -> files() <= files + 10);
      until(() -> threads() <= threads + THREADS_MAX);
      until(() -> heap() <= heap + HEAP_GROWTH_MAX);
    }
  }

  private static List<WeakReference<Connection>> reconnect(Calls calls, int count)
      throws Exception {
    ConnectionManager connections = calls.transport().connections().forCalls();
    List<WeakReference<Connection>> left = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      CompletableFuture.allOf(get(calls), create(calls)).get();
      Connection connection = connections.get().get();
      left.add(new WeakReference<>(connection));
      connections.leave(connection);
    }
    return left;
  }

  @Test
  void manyCallsNeedOneConnectionAndNoMoreMemory() throws Exception {
    var channels = FakeChannels.automatic();
    try (var server = new FakeServer(List.of(), channels);
        var transport = transport(LONG, server.address())) {
      var calls = new Calls(transport);
      CompletableFuture.allOf(get(calls), create(calls)).get();
      Connection connection = transport.connections().forCalls().established();
      long heap = heap();
      long threads = threads();
      for (int round = 0; round < 30; round++) {
        var running = new CompletableFuture<?>[1_000];
        for (int i = 0; i < running.length; i++) {
          running[i] = i % 2 == 0 ? get(calls) : create(calls, 100);
        }
        CompletableFuture.allOf(running).get();
      }
      assertSame(connection, transport.connections().forCalls().established());
      assertEquals(2, channels.opened.get());
      until(() -> threads() <= threads + THREADS_MAX);
      until(() -> heap() <= heap + HEAP_GROWTH_MAX);
    }
  }

  @Test
  void serverThatNeverReadsLeavesNoCallsBehind() throws Exception {
    var channels = new FakeChannels();
    channels.isDeaf = true;
    try (var server = new FakeServer(List.of(), channels);
        var transport = transport(LONG, server.address())) {
      var calls = new Calls(transport).withIds(null);
      create(calls);
      channels.next();
      long heap = heap();
      for (int i = 0; i < 100; i++) {
        create(calls, 200_000).cancel(true);
        var late = create(calls.withTimeout(Duration.ofMillis(5)), 200_000);
        assertEquals(Reason.TIMEOUT, failure(late).reason());
      }
      until(() -> heap() <= heap + HEAP_GROWTH_MAX);
      // Flow control has stopped the client, so the connection buffers no further writes.
      var held = create(calls.withTimeout(Duration.ofMillis(200)));
      assertFalse(failure(held).maybeApplied());
    }
  }
}
