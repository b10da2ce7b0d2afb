package io.github.quorate.client;

import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A held lock, or leadership. {@link #close} releases it.
 *
 * <p>The lock is <b>lost</b> when the session ends, when the ensemble was not reached for the
 * session's timeout, or when the lock's znode is deleted. Then another client may hold it. A
 * process that is suspended notices this late, so exclusive changes need more than the lock:
 *
 * <ul>
 *   <li>for znodes, {@link Transaction#check(Lock)} in the same transaction;
 *   <li>for other systems, {@link #token()}, sent with each change: they have to reject tokens that
 *       are smaller than the largest so far.
 * </ul>
 */
public final class Lock implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(Lock.class);

  private final Session session;
  private final Runnable leaveInBackground;
  private final String path;
  private final long token;
  private final CompletableFuture<Void> sessionLoss;
  private @Nullable CompletableFuture<Void> deletion;
  private @Nullable CompletableFuture<QuorateException> lost;
  private boolean isReleased;

  Lock(
      Session session,
      Runnable leaveInBackground,
      String path,
      long token,
      CompletableFuture<Void> sessionLoss) {
    this.session = session;
    this.leaveInBackground = leaveInBackground;
    this.path = path;
    this.token = token;
    this.sessionLoss = sessionLoss;
  }

  static Lock acquire(Session session, String path, Limits limits) {
    var contender = new Contender(session, path);
    try {
      Created znode = contender.join(limits);
      contender.awaitTurn(limits, znode);
      return new Lock(
          session,
          contender::leaveInBackground,
          znode.path(),
          znode.stat().czxid(),
          limits.signal());
    } catch (RuntimeException e) {
      contender.leaveInBackground();
      throw e;
    }
  }

  /** Fencing token: greater than those of all earlier holders of the lock. */
  public long token() {
    return token;
  }

  /** Path of the lock's znode. */
  public String path() {
    return path;
  }

  /**
   * Whether the lock was not released, and the session is alive. Does not notice that the lock's
   * znode was deleted.
   */
  public synchronized boolean isHeld() {
    return !isReleased && session.state() != ConnectionState.LOST && !sessionLoss.isDone();
  }

  /**
   * Returns a future that completes with the reason if the lock is lost. A release does not
   * complete the future.
   */
  public synchronized CompletableFuture<QuorateException> lost() {
    if (lost != null) {
      return lost;
    }
    var reason = new CompletableFuture<QuorateException>();
    if (!isReleased) {
      CompletableFuture<Void> deleted = Deletion.of(session.transport(), path);
      CompletableFuture.anyOf(sessionLoss, deleted)
          .whenCompleteAsync(
              (done, failure) -> {
                if (!deleted.isCancelled()) {
                  reason.complete(reason(failure));
                }
              },
              session.transport().executor());
      deletion = deleted;
    }
    lost = reason;
    return reason;
  }

  private static QuorateException reason(@Nullable Throwable failure) {
    Throwable cause = failure == null ? null : failure.getCause();
    return cause instanceof QuorateException known
        ? known
        : QuorateException.of(Reason.NO_NODE, "the lock's znode was deleted");
  }

  /**
   * Releases the lock. Other clients can get it when this method returns. If no server confirms the
   * release, the client continues with it in the background. Further calls have no effect.
   *
   * @throws NoNodeException if the lock was lost before, because its znode was deleted
   * @throws SessionExpiredException if the lock was lost before, with its session
   */
  @Override
  public void close() {
    synchronized (this) {
      if (isReleased) {
        return;
      }
      isReleased = true;
      if (deletion != null) {
        deletion.cancel(true);
      }
    }
    try {
      Blocking.awaitUninterruptibly(session.async().delete(path));
    } catch (NoNodeException | SessionExpiredException e) {
      throw e;
    } catch (QuorateException e) {
      log.warn("lock not released yet path={} error={}", path, e.failure());
      leaveInBackground.run();
    }
  }
}
