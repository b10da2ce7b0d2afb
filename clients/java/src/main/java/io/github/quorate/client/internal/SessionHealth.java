package io.github.quorate.client.internal;

import io.github.quorate.client.ConnectionState;
import io.github.quorate.client.Failure;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides the connection state of a session.
 *
 * <p>The state is {@link ConnectionState#LOST} before the ensemble can end the session: this class
 * counts the timeout from the time at which the last answered keep-alive was sent, and the ensemble
 * from its arrival.
 */
public final class SessionHealth {
  private final LongSupplier clock;
  private final Duration timeout;
  private final Consumer<ConnectionState> listener;
  private final Consumer<String> onLoss;
  private final LossCause lossCause;
  private ConnectionState state = ConnectionState.CONNECTED;
  private long aliveUntil;
  private final CompletableFuture<Void> end = new CompletableFuture<>();

  /** Fails when the session is lost. Replaced by a new future when the session is alive again. */
  private CompletableFuture<Void> loss = new CompletableFuture<>();

  /** Why the timeout has passed; null unless the session is lost for that reason. */
  private @Nullable String timeoutCause;

  /**
   * Creates the health of a new session.
   *
   * @param checkInterval maximum time between calls of {@link #checkClock}
   * @param onLoss gets the cause of each loss, unless the owner has closed the session
   */
  SessionHealth(
      LongSupplier clock,
      long openedAt,
      Duration timeout,
      Duration checkInterval,
      Consumer<ConnectionState> listener,
      Consumer<String> onLoss) {
    this.clock = clock;
    this.timeout = timeout;
    this.aliveUntil = openedAt + timeout.toNanos();
    this.listener = listener;
    this.onLoss = onLoss;
    this.lossCause = new LossCause(openedAt, checkInterval, clock.getAsLong());
  }

  /** Handles a reply: the session lives at least until {@code until}. */
  synchronized void extendUntil(long until) {
    // The reply to a later keep-alive may have come first, on another connection.
    if (until - aliveUntil > 0) {
      aliveUntil = until;
      lossCause.onConfirmed(until - timeout.toNanos(), clock.getAsLong());
    }
    boolean isInterrupted = state == ConnectionState.SUSPENDED || state == ConnectionState.LOST;
    if (!hasEnded() && isInterrupted && until - clock.getAsLong() > 0) {
      if (loss.isDone()) {
        loss = new CompletableFuture<>();
        timeoutCause = null;
      }
      change(ConnectionState.RECONNECTED);
    }
  }

  /** Handles a broken connection. */
  synchronized void onBreak() {
    if (state != ConnectionState.LOST) {
      change(ConnectionState.SUSPENDED);
    }
  }

  /** Records the failure of a keep-alive, which may explain a later loss. */
  synchronized void onKeepAliveFailure(Failure failure) {
    lossCause.onFailure(failure);
  }

  /** Measures whether the process was paused. */
  synchronized void checkClock() {
    lossCause.checkClock(clock.getAsLong());
  }

  /** Checks the timeout. Returns the remaining time; zero or less if it has passed. */
  synchronized Duration check() {
    long now = clock.getAsLong();
    if (state != ConnectionState.LOST && isOverdue(now)) {
      loseByTimeout(new Failure(Reason.SESSION_EXPIRED, "the session may have expired"), now);
    }
    return Duration.ofNanos(aliveUntil - now);
  }

  /** Handles the end of the session. */
  synchronized void onEnd(Failure failure) {
    if (!end.complete(null) || state == ConnectionState.LOST) {
      return;
    }
    long now = clock.getAsLong();
    if (failure.reason() == Reason.CLOSED) {
      lose(failure);
    } else if (isOverdue(now)) {
      loseByTimeout(withoutAdvice(failure), now);
    } else {
      lose(failure);
      onLoss.accept("a server reported that it has ended");
    }
  }

  /** If the session is lost because its timeout has passed, adds the cause to an exception. */
  public synchronized QuorateException withLossCause(QuorateException exception) {
    check();
    if (timeoutCause == null) {
      return exception;
    }
    return QuorateException.of(withCause(withoutAdvice(exception.failure()), timeoutCause));
  }

  private boolean isOverdue(long now) {
    return aliveUntil - now <= 0;
  }

  private void loseByTimeout(Failure failure, long now) {
    String cause = lossCause.explain(now);
    timeoutCause = cause;
    lose(withCause(failure, cause));
    onLoss.accept(cause);
  }

  /** The message of an expiry ends with advice, whose place the cause takes. */
  private static Failure withoutAdvice(Failure failure) {
    boolean hasExpired = failure.reason() == Reason.SESSION_EXPIRED;
    return hasExpired ? withMessage(failure, "the session has expired") : failure;
  }

  private static Failure withCause(Failure failure, String cause) {
    return withMessage(failure, failure.message() + ": " + cause);
  }

  private static Failure withMessage(Failure failure, String message) {
    return new Failure(
        failure.reason(),
        message,
        failure.name(),
        failure.path(),
        failure.zxid(),
        failure.retryAfter(),
        failure.maybeApplied());
  }

  private void lose(Failure failure) {
    loss.completeExceptionally(QuorateException.of(failure));
    change(ConnectionState.LOST);
  }

  private void change(ConnectionState next) {
    if (state != next) {
      state = next;
      listener.accept(next);
    }
  }

  boolean hasEnded() {
    return end.isDone();
  }

  /** Returns a future that is complete when the session has certainly ended. */
  public CompletableFuture<Void> end() {
    return end;
  }

  /** Returns the present state. */
  public synchronized ConnectionState state() {
    check();
    return state;
  }

  /** Returns a future that fails when the session is lost. */
  public synchronized CompletableFuture<Void> loss() {
    check();
    return loss;
  }
}
