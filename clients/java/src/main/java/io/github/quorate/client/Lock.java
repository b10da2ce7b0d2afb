package io.github.quorate.client;

import io.github.quorate.client.internal.Backoff;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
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

  /** Time after which a lock begins to watch its znode. Many are released sooner. */
  private static final Duration WATCH_DELAY = Duration.ofMillis(20);

  /**
   * Streams are limited, so only this many locks of a process watch their znodes unasked. The
   * others rely on the {@link RollCall} of their session.
   */
  private static final Semaphore WATCHES = new Semaphore(32);

  private final Session session;
  private final Runnable leaveInBackground;
  private final Runnable removeFromHeldLocks;
  private final String path;
  private final long token;
  private final CompletableFuture<Void> sessionLoss;
  private @Nullable CompletableFuture<Void> deletion;
  private @Nullable CompletableFuture<QuorateException> lost;
  private boolean isReleased;
  private volatile boolean isGone;
  private boolean awaitsRollCall;
  private int watches;

  Lock(
      Session session,
      Runnable leaveInBackground,
      String path,
      long token,
      boolean isShared,
      CompletableFuture<Void> sessionLoss) {
    this.session = session;
    this.leaveInBackground = leaveInBackground;
    this.removeFromHeldLocks = session.heldLocks().add(path, isShared);
    this.path = path;
    this.token = token;
    this.sessionLoss = sessionLoss;
    watchAfter(WATCH_DELAY);
  }

  private void watchAfter(Duration delay) {
    CompletableFuture.delayedExecutor(
            delay.toNanos(), TimeUnit.NANOSECONDS, session.transport().executor())
        .execute(this::watchIfHeld);
  }

  private synchronized void watchIfHeld() {
    if (isReleased || isGone || sessionLoss.isDone()) {
      return;
    }
    if (WATCHES.tryAcquire()) {
      watch().whenComplete((done, failure) -> WATCHES.release());
    } else if (!awaitsRollCall) {
      awaitsRollCall = true;
      session
          .rollCall()
          .next(session)
          .thenAcceptAsync(this::onRollCall, session.transport().executor());
    }
  }

  private synchronized void onRollCall(Predicate<String> isMissed) {
    awaitsRollCall = false;
    if (!isReleased && isMissed.test(path)) {
      look();
    }
    watchIfHeld();
  }

  private void look() {
    session
        .async()
        .exists(path)
        .whenComplete(
            (stat, failure) -> {
              if (failure == null ? stat.isEmpty() : failure instanceof NoAuthException) {
                isGone = true;
              }
            });
  }

  /** Returns the deletion of the znode. Starts a watch unless there is one. */
  private synchronized CompletableFuture<Void> watch() {
    if (deletion != null && (isGone || !deletion.isCompletedExceptionally())) {
      return deletion;
    }
    Duration pause = Backoff.REJECTION.delay(++watches);
    deletion = Deletion.of(session.transport(), path);
    deletion.whenComplete(
        (done, failure) -> {
          // A holder that may not see its znode cannot count on it.
          if (failure == null || failure instanceof NoAuthException) {
            isGone = true;
          } else if (failure instanceof QuorateException) {
            // A proxy or a quota may refuse watches alone, while the session lives on.
            look();
            watchAfter(pause);
          }
        });
    return deletion;
  }

  static Lock acquire(Session session, String path, Limits limits) {
    session.heldLocks().warnIfBlocking(path, /* isShared= */ false);
    var contender = new Contender(session, path);
    try {
      Created znode = contender.join(limits);
      contender.awaitTurn(limits, znode);
      return new Lock(
          session,
          contender::leaveInBackground,
          znode.path(),
          znode.stat().czxid(),
          /* isShared= */ false,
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

  /** Whether the lock is neither released nor lost, as far as this client knows. Never waits. */
  public synchronized boolean isHeld() {
    return !isReleased
        && !isGone
        && session.state() != ConnectionState.LOST
        && !sessionLoss.isDone();
  }

  /**
   * Returns a future that completes with the reason if the lock is lost. A release does not
   * complete the future.
   */
  public synchronized CompletableFuture<QuorateException> lost() {
    if (lost == null) {
      lost = new CompletableFuture<>();
      awaitLoss(lost, new Retries());
    }
    return lost;
  }

  private synchronized void awaitLoss(CompletableFuture<QuorateException> loss, Retries retries) {
    if (isReleased) {
      return;
    }
    Executor executor = session.transport().executor();
    CompletableFuture<Void> deleted = watch();
    CompletableFuture.anyOf(sessionLoss, deleted)
        .whenCompleteAsync(
            (done, failure) -> {
              QuorateException reason = reason(failure);
              if (reason.reason() == Reason.UNIMPLEMENTED && isGone) {
                loss.complete(reason(null));
              } else if (reason.reason() == Reason.UNIMPLEMENTED) {
                // Every server has watches, so a proxy has lost its route, perhaps for them alone.
                CompletableFuture.anyOf(sessionLoss)
                    .completeOnTimeout(
                        null, retries.waitAfter(reason).toNanos(), TimeUnit.NANOSECONDS)
                    .whenCompleteAsync((waited, ended) -> awaitLoss(loss, retries), executor);
              } else if (!deleted.isCancelled()) {
                loss.complete(reason);
              }
            },
            executor);
  }

  private QuorateException reason(@Nullable Throwable failure) {
    Throwable cause = failure == null ? null : failure.getCause();
    if (cause instanceof QuorateException known) {
      return known;
    }
    // After a pause, the news of the deletion can arrive before the session notices its loss.
    var deleted = QuorateException.of(Reason.NO_NODE, "the lock's znode was deleted");
    return session.withLossCause(deleted);
  }

  /** Leaves the deletion of the znode to the caller. Returns false if it was released before. */
  synchronized boolean markAsReleased() {
    if (isReleased) {
      return false;
    }
    isReleased = true;
    removeFromHeldLocks.run();
    if (deletion != null) {
      deletion.cancel(true);
    }
    return true;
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
    if (!markAsReleased()) {
      return;
    }
    try {
      Blocking.awaitUninterruptibly(session.async().delete(path));
    } catch (NoNodeException | SessionExpiredException e) {
      throw session.withLossCause(e);
    } catch (QuorateException e) {
      log.warn("lock not released yet path={} error={}", path, e.failure());
      leaveInBackground.run();
    }
  }
}
