package io.github.quorate.client.internal;

import com.google.protobuf.Message;
import io.github.quorate.client.internal.http2.Http2Connection;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects that an idle connection was dropped.
 *
 * <p>A NAT can forget an idle connection, or that of a frozen process, without telling either end.
 * With one address, the stall timeout would then take the whole time of a call. So if no byte
 * arrives within 1 s of the first call after 10 s, the client sends a health check. If none arrives
 * in another 2 s, the connection is dropped, or its server is only paused.
 *
 * <p>Closing the connection to a paused server would fail calls for nothing. So the client closes
 * it, and retries its calls, only if the same address responds on a throwaway connection.
 *
 * <p>Behind a TCP balancer, that response can come from another server. So the check never closes a
 * connection that carries a tree, a write of a session, or a write without a request id.
 */
final class IdleCheck {
  private static final Logger log = LoggerFactory.getLogger(IdleCheck.class);

  static final Duration IDLE_AFTER = Duration.ofSeconds(10);

  private static final Duration DELAY = Duration.ofSeconds(1);
  private static final Duration TIMEOUT = Duration.ofSeconds(2);

  /**
   * A server that continues after a pause may serve the throwaway connection first. The idle one
   * has this time to follow.
   */
  private static final Duration GRACE = Duration.ofMillis(250);

  /** Interval at which the client checks whether it still needs the throwaway connection. */
  private static final Duration POLL_INTERVAL = Duration.ofMillis(100);

  private final Http2Connection channel;
  private final Delays delays;
  private final Supplier<CompletableFuture<Http2Connection>> dialThrowaway;

  /** Number of calls in progress for which the connection has to stay open. */
  private final AtomicInteger suspensions = new AtomicInteger();

  /** False if the stall timeout detects a dropped connection just as soon. */
  private final boolean isUseful;

  /**
   * By the wall clock, which is cheap to read and continues while the machine is suspended. If the
   * clock is set, the client makes one check more or less.
   */
  private volatile long lastCallAtMillis = System.currentTimeMillis();

  IdleCheck(
      Http2Connection channel,
      Settings settings,
      Delays delays,
      Supplier<CompletableFuture<Http2Connection>> dialThrowaway) {
    this.channel = channel;
    this.delays = delays;
    this.dialThrowaway = dialThrowaway;
    this.isUseful = settings.stallTimeout().minus(DELAY).compareTo(TIMEOUT) > 0;
  }

  /** Until the call is done, no check starts, and a running one ends at its next step. */
  void suspendUntil(CompletableFuture<?> call) {
    suspensions.incrementAndGet();
    // Unlike `whenComplete`, this does not wrap each failure in an exception with a stack trace.
    var unused = call.handle((done, failure) -> suspensions.decrementAndGet());
  }

  /** Starts the check if the connection is idle. The check does not end with the call. */
  void beforeCall(Message request) {
    if (!isUseful) {
      return;
    }
    long now = System.currentTimeMillis();
    long idleMillis = now - lastCallAtMillis;
    lastCallAtMillis = now;
    if (idleMillis < IDLE_AFTER.toMillis() || suspensions.get() > 0) {
      return;
    }
    // The window updates for an earlier upload can be further apart than the check waits.
    if (channel.transfers().hasMovedWithin(IDLE_AFTER.toNanos())) {
      return;
    }
    long receivedBytes = channel.receivedBytes();
    if (request.getSerializedSize() > PendingCalls.BATCH_BYTES_MAX) {
      // Later, the health check would be queued behind the request.
      check(receivedBytes, DELAY.plus(TIMEOUT));
    } else {
      ifSilentFor(DELAY, receivedBytes, () -> check(receivedBytes, TIMEOUT));
    }
  }

  private void check(long receivedBytes, Duration patience) {
    // The result does not matter: the call only makes the other end send something.
    var unused = ServerProbe.responds(channel, patience, delays);
    ifSilentFor(patience, receivedBytes, () -> closeIfAddressResponds(receivedBytes));
  }

  private void closeIfAddressResponds(long receivedBytes) {
    CompletableFuture<Http2Connection> dialed = dialThrowaway.get();
    dialed.thenAccept(
        throwaway -> {
          throwaway.close();
          ifSilentFor(GRACE, receivedBytes, this::close);
        });
    cancelAfterCheck(dialed, receivedBytes);
  }

  private void cancelAfterCheck(CompletableFuture<?> dialed, long receivedBytes) {
    if (goesOn(receivedBytes)) {
      delays.runUnlessDone(dialed, POLL_INTERVAL, () -> cancelAfterCheck(dialed, receivedBytes));
    } else {
      dialed.cancel(true);
    }
  }

  /** Whether the connection is still silent, and the check may close it. */
  private boolean goesOn(long receivedBytes) {
    return channel.isOpen() && channel.receivedBytes() == receivedBytes && suspensions.get() == 0;
  }

  private void ifSilentFor(Duration time, long receivedBytes, Runnable action) {
    delays.run(
        time,
        () -> {
          if (goesOn(receivedBytes)) {
            action.run();
          }
        });
  }

  private void close() {
    log.debug("idle connection does not respond address={}", channel.authority());
    channel.close();
  }
}
