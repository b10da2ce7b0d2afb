package io.github.quorate.client.internal;

import io.github.quorate.client.internal.http2.Http2Connection;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/** Dials addresses, or the IP addresses of a name, and keeps the first connection that works. */
final class DialRace<T> {
  record Winner<T>(T candidate, Http2Connection channel) {}

  private final List<T> candidates;
  private final Function<T, CompletableFuture<Http2Connection>> dial;
  private final Duration headStart;
  private final Delays delays;
  private final CompletableFuture<Winner<T>> winner = new CompletableFuture<>();
  private final Set<String> errors = new LinkedHashSet<>();
  private int started;
  private int failed;

  private DialRace(
      List<T> candidates,
      Function<T, CompletableFuture<Http2Connection>> dial,
      Duration headStart,
      Delays delays) {
    this.candidates = candidates;
    this.dial = dial;
    this.headStart = headStart;
    this.delays = delays;
  }

  /**
   * Starts a race. If all candidates fail, the future fails with a {@link ConnectException}.
   *
   * @param candidates at least one
   * @param dial throws nothing. Cancelling its future has to close the connection
   */
  static <T> CompletableFuture<Winner<T>> run(
      List<T> candidates,
      Function<T, CompletableFuture<Http2Connection>> dial,
      Duration headStart,
      Delays delays) {
    var race = new DialRace<>(candidates, dial, headStart, delays);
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
    winner.whenComplete((won, failure) -> attempt.cancel(true));
    delays.runUnlessDone(attempt, headStart, () -> start(index + 1));
    attempt.whenComplete(
        (channel, failure) -> {
          if (failure != null) {
            onFailure(Futures.cause(failure));
            start(index + 1);
          } else if (!winner.complete(new Winner<>(candidates.get(index), channel))) {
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
      message = String.join("; ", errors);
    }
    winner.completeExceptionally(new ConnectException(message));
  }
}
