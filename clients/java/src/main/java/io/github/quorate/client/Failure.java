package io.github.quorate.client;

import java.io.Serializable;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * What is known about a failed call.
 *
 * @param reason reason, for programs
 * @param message what failed and what to do, for people
 * @param name the server's name of the reason, if it is more specific than {@code reason}
 * @param path the znode that the failure is about
 * @param zxid zxid of the state in which the server found the failure; for {@link Reason#COMPACTED}
 *     of a watch, its oldest possible start; 0 if unknown
 * @param retryAfter time to wait before a retry, from the server; null if the write may have taken
 *     effect: another call could apply it twice
 * @param maybeApplied whether a failed write may have taken effect; false for reads
 */
public record Failure(
    Reason reason,
    String message,
    @Nullable String name,
    @Nullable String path,
    long zxid,
    @Nullable Duration retryAfter,
    boolean maybeApplied)
    implements Serializable {

  /** Creates a failure without details. */
  public Failure(Reason reason, String message) {
    this(reason, message, null, null, 0, null, false);
  }

  /** Returns this failure with another {@code maybeApplied}; if true, without the retry delay. */
  public Failure withMaybeApplied(boolean applied) {
    return new Failure(reason, message, name, path, zxid, applied ? null : retryAfter, applied);
  }

  /** Returns the reason, the path and the message. */
  @Override
  public String toString() {
    String subject = name == null ? reason.name() : name;
    return (path == null ? subject : subject + " " + path) + ": " + message;
  }
}
