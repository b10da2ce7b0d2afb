package io.github.quorate.client;

import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** A failed call. Frequent reasons have subclasses; {@link #reason()} tells all of them apart. */
public class QuorateException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final Failure failure;

  QuorateException(Failure failure) {
    super(failure.toString());
    this.failure = failure;
  }

  /** Returns the exception for a failure: a subclass if the reason has one. */
  public static QuorateException of(Failure failure) {
    return switch (failure.reason()) {
      case NO_NODE -> new NoNodeException(failure);
      case NODE_EXISTS -> new NodeExistsException(failure);
      case BAD_VERSION -> new BadVersionException(failure);
      case NOT_EMPTY -> new NotEmptyException(failure);
      case NO_AUTH -> new NoAuthException(failure);
      case SESSION_EXPIRED -> new SessionExpiredException(failure);
      default -> new QuorateException(failure);
    };
  }

  /** Returns the exception for a failure without details. */
  public static QuorateException of(Reason reason, String message) {
    return of(new Failure(reason, message));
  }

  /** Everything that is known about the failure. */
  public Failure failure() {
    return failure;
  }

  /** Reason of the failure. */
  public Reason reason() {
    return failure.reason();
  }

  /** Path of the znode that the failure is about, if any. */
  public @Nullable String path() {
    return failure.path();
  }

  /**
   * Time to wait before a retry, if the server sent one. Empty if the write may have taken effect,
   * because a retry could repeat it.
   */
  public Optional<Duration> retryAfter() {
    return Optional.ofNullable(failure.retryAfter());
  }

  /**
   * Whether the write may have taken effect although the call failed, or may still do so. It can be
   * true with any reason, also with {@code NODE_EXISTS}: an earlier attempt may be delayed on
   * another server. False for reads.
   */
  public boolean maybeApplied() {
    return failure.maybeApplied();
  }

  /**
   * Whether the same call can succeed later: see {@link Reason#isRetryable()}. If {@link
   * #maybeApplied()} is true, a retry may repeat the write.
   */
  public boolean isRetryable() {
    return failure.reason().isRetryable();
  }
}
