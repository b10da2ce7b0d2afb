package io.github.quorate.client.internal;

import io.github.quorate.client.internal.http2.Http2Connection;
import java.net.InetAddress;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/** Dials the IP addresses of a name, and keeps the first connection whose server answers. */
final class DialRace {
  /** Time after which the next IP address is tried, too (RFC 8305, section 5). */
  private static final Duration HEAD_START = Duration.ofMillis(250);

  private final List<InetAddress> candidates;
  private final Function<InetAddress, CompletableFuture<Http2Connection>> dial;
  private final Delays delays;
  private final CompletableFuture<Http2Connection> winner = new CompletableFuture<>();
  private final Set<String> errors = new LinkedHashSet<>();
  private int started;
  private int failed;

  private DialRace(
      List<InetAddress> candidates,
      Function<InetAddress, CompletableFuture<Http2Connection>> dial,
      Delays delays) {
    this.candidates = candidates;
    this.dial = dial;
    this.delays = delays;
  }

  /**
   * Starts a race. If all candidates fail, the future fails with a {@link ConnectException}.
   *
   * @param candidates at least one
   * @param dial throws nothing. Cancelling its future has to close the connection
   */
  static CompletableFuture<Http2Connection> run(
      List<InetAddress> candidates,
      Function<InetAddress, CompletableFuture<Http2Connection>> dial,
      Delays delays) {
    var race = new DialRace(candidates, dial, delays);
    race.start(0);
    return race.winner;
  }

  /** Dials a candidate, unless that was done before or is not necessary. */
  private void start(int index) {
    synchronized (this) {
      if (index != started || index == candidates.size() || winner.isDone()) {
        return;
      }
      started++;
    }
    CompletableFuture<Http2Connection> attempt = dial.apply(candidates.get(index));
    winner.whenComplete((channel, failure) -> attempt.cancel(true));
    delays.runUnlessDone(attempt, HEAD_START, () -> start(index + 1));
    attempt.whenComplete(
        (channel, failure) -> {
          if (failure != null) {
            onFailure(Futures.cause(failure));
            start(index + 1);
          } else if (!winner.complete(channel)) {
            channel.close();
          }
        });
  }

  private void onFailure(Throwable cause) {
    if (!(cause instanceof ConnectException)) {
      winner.completeExceptionally(cause);
      return;
    }
    String message;
    synchronized (this) {
      errors.add(cause.getMessage());
      if (++failed < candidates.size()) {
        return;
      }
      message = String.join(", ", errors);
    }
    winner.completeExceptionally(new ConnectException(message));
  }
}
