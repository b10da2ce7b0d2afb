package io.github.quorate.client.internal;

import io.github.quorate.client.Failure;
import io.github.quorate.client.Reason;
import org.jspecify.annotations.Nullable;

/**
 * The failure of one attempt at a call.
 *
 * @param statedMaybeApplied whether the write may have been applied, as the server states or the
 *     client knows; null if only the reason tells
 */
record AttemptFailure(Failure failure, @Nullable Boolean statedMaybeApplied) {

  static AttemptFailure of(Reason reason, String message) {
    return new AttemptFailure(new Failure(reason, message), null);
  }

  static AttemptFailure timeout() {
    return of(Reason.TIMEOUT, "no reply before the deadline");
  }

  /** Returns what this failure means if it arrives after the deadline of the call. */
  AttemptFailure afterDeadline() {
    return reason() == Reason.DEADLINE_EXCEEDED && statedMaybeApplied == null ? timeout() : this;
  }

  /** Returns this failure with what the client knows about the write. */
  AttemptFailure withMaybeApplied(boolean maybeApplied) {
    return new AttemptFailure(failure, maybeApplied);
  }

  Reason reason() {
    return failure.reason();
  }

  /** Whether a write that was sent once, in this attempt, may have taken effect. */
  boolean leavesWriteInDoubt() {
    if (statedMaybeApplied != null) {
      return statedMaybeApplied;
    }
    return switch (failure.reason()) {
      case UNAVAILABLE,
          DEADLINE_EXCEEDED,
          CONNECTION_LOST,
          TIMEOUT,
          CLOSED,
          REQUEST_ID_FORGOTTEN,
          INTERNAL,
          PROTOCOL ->
          true;
      default -> false;
    };
  }

  /** Whether another attempt can succeed. */
  boolean allowsRetry(boolean isRepeatable, boolean failFast) {
    return switch (failure.reason()) {
      case THROTTLED, UNAVAILABLE, CONNECTION_LOST -> isRepeatable || isCertainlyNotApplied();
      case UNREACHABLE -> !failFast;
      default -> false;
    };
  }

  private boolean isCertainlyNotApplied() {
    // A busy server rejects a request before it processes any part.
    return statedMaybeApplied == null ? failure.reason() == Reason.THROTTLED : !statedMaybeApplied;
  }
}
