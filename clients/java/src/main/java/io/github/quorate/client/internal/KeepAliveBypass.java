package io.github.quorate.client.internal;

import io.github.quorate.client.Failure;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.proto.CommonProto.SessionCredential;
import io.github.quorate.client.internal.proto.SessionProto.TouchRequest;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a session alive on the spare connection, because the replies on its own stream may be
 * queued behind a slow transfer for longer than the session lasts. The transfer is not disturbed.
 */
final class KeepAliveBypass {
  private static final Logger log = LoggerFactory.getLogger(KeepAliveBypass.class);

  private final Transport transport;
  private final TouchRequest request;
  private final Duration timeout;
  private final Duration interval;
  private final LongSupplier clock;
  private final SessionHealth health;

  /**
   * Creates the bypass of a session.
   *
   * @param interval that of the session's keep-alives, and the time limit of each one
   */
  KeepAliveBypass(
      Transport transport,
      SessionCredential session,
      Duration timeout,
      Duration interval,
      LongSupplier clock,
      SessionHealth health) {
    this.transport = transport;
    this.request = TouchRequest.newBuilder().setSession(session).build();
    this.timeout = timeout;
    this.interval = interval;
    this.clock = clock;
    this.health = health;
  }

  /** Sends one keep-alive, without waiting for the connection or the reply. */
  void send() {
    long deadline = System.nanoTime() + interval.toNanos();
    ConnectionManager spare = transport.connections().leaseSpare();
    // After the reply, the connection stays open for the next keep-alive.
    transport.delays().run(interval, () -> transport.connections().release(spare));
    transport
        .delays()
        .limit(spare.get(), interval)
        .thenComposeAsync(connection -> touch(spare, connection, deadline), transport.executor())
        .exceptionally(
            failure -> {
              log.debug("no second connection for a keep-alive error={}", failure.toString());
              suspendIfUrgent();
              return null;
            });
  }

  private CompletableFuture<Void> touch(
      ConnectionManager spare, Connection connection, long deadline) {
    var attempt =
        new Attempt<>(
            Rpc.TOUCH,
            request,
            deadline,
            interval,
            connection.transfers(),
            /* isRepeatable= */ false);
    long sentAt = clock.getAsLong();
    connection.sendUnary(attempt);
    return attempt.handleAsync(
        (responses, cause) -> {
          if (cause instanceof Attempt.Failed failed) {
            onFailure(spare, connection, failed.failure().failure());
          } else if (cause == null) {
            health.extendUntil(sentAt + timeout.toNanos());
          }
          return null;
        },
        transport.executor());
  }

  private void onFailure(ConnectionManager spare, Connection connection, Failure failure) {
    log.debug("keep-alive on the second connection failed error={}", failure);
    health.onKeepAliveFailure(failure);
    if (failure.reason() == Reason.SESSION_EXPIRED) {
      health.onEnd(failure);
    } else if (failure.reason().isRetryable()) {
      spare.leave(connection);
    }
    suspendIfUrgent();
  }

  private void suspendIfUrgent() {
    if (health.check().compareTo(interval) <= 0) {
      health.onBreak();
    }
  }
}
