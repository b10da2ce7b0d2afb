package io.github.quorate.client.internal;

import io.github.quorate.client.Failure;
import java.time.Duration;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * Finds out why no server has confirmed a session. A server cannot tell a paused client from one
 * that is cut off, but the client can: it checks its clock at short intervals, and adds up how late
 * the checks are.
 *
 * <p>For example, with a timeout of 4 s a check is due every 0.4 s. If one comes 6.8 s late, the
 * process was paused.
 *
 * <p>All times are those of {@link SessionClock}. The lock of {@link SessionHealth} guards the
 * state.
 */
final class LossCause {
  private final long checkIntervalNanos;

  /** When the last confirmed keep-alive was sent. */
  private long confirmedAt;

  private long checkDueAt;

  /** Total delay of the checks since {@link #confirmedAt}. */
  private long pausedNanos;

  /** Message of the last refusal of a keep-alive since the last confirmation. */
  private @Nullable String refusal;

  LossCause(long confirmedAt, Duration checkInterval, long now) {
    this.checkIntervalNanos = checkInterval.toNanos();
    this.confirmedAt = confirmedAt;
    this.checkDueAt = now + checkIntervalNanos;
  }

  /** Has to be called at least once in each check interval. A later call counts as a pause. */
  void checkClock(long now) {
    pausedNanos += Math.max(now - checkDueAt, 0);
    checkDueAt = now + checkIntervalNanos;
  }

  /**
   * Handles a confirmation. The reply may have waited for the end of a pause. That pause came after
   * {@code sentAt}, and so it still counts.
   */
  void onConfirmed(long sentAt, long now) {
    checkClock(now);
    confirmedAt = sentAt;
    pausedNanos = Math.min(pausedNanos, now - sentAt);
    refusal = null;
  }

  /** Handles the failure of a keep-alive. */
  void onFailure(Failure failure) {
    switch (failure.reason()) {
      case TIMEOUT, CONNECTION_LOST, UNREACHABLE, CLOSED -> {}
      // The news of the session's end is the result of a missing confirmation, and not its cause.
      case SESSION_EXPIRED, SESSION_MOVED -> {}
      default -> refusal = failure.message();
    }
  }

  /** Says why there has been no confirmation so far. */
  String explain(long now) {
    // After a pause, the loss can be noticed before the timer of the check runs.
    checkClock(now);
    long unconfirmedNanos = now - confirmedAt;
    if (3 * pausedNanos >= unconfirmedNanos) {
      return "this process did not run for " + seconds(pausedNanos);
    }
    if (refusal == null) {
      return "no server answered for " + seconds(unconfirmedNanos);
    }
    return "a server refused its keep-alives for " + seconds(unconfirmedNanos) + ": " + refusal;
  }

  private static String seconds(long nanos) {
    return String.format(Locale.ROOT, "%.1f s", nanos / 1e9);
  }
}
