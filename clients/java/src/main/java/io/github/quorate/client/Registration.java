package io.github.quorate.client;

import io.github.quorate.client.internal.Backoff;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * An ephemeral znode that is created again when it disappears: after the loss of its session, in a
 * new session.
 */
public final class Registration implements AutoCloseable {
  private final QuorateClient client;
  private final String path;
  private final byte[] data;
  private final Duration sessionTimeout;
  private final CompletableFuture<Void> registered = new CompletableFuture<>();
  private final CompletableFuture<Void> closing = new CompletableFuture<>();
  private CompletableFuture<Void> work = CompletableFuture.completedFuture(null);

  /** Counts the failures since a session lasted longer than its timeout. */
  private Retries retries = new Retries();

  /** Why there is no session; null while there is one. */
  private volatile @Nullable Failure lastFailure;

  private Registration(QuorateClient client, String path, byte[] data, Duration sessionTimeout) {
    this.client = client;
    this.path = path;
    this.data = data;
    this.sessionTimeout = sessionTimeout;
  }

  static Registration start(
      QuorateClient client, String path, byte[] data, Duration sessionTimeout) {
    var registration = new Registration(client, path, data, sessionTimeout);
    registration.work =
        CompletableFuture.runAsync(registration::maintain, client.transport().executor());
    // The znode of an earlier session of this instance can exist until that session expires.
    Duration timeout = sessionTimeout.plus(client.transport().requestTimeout());
    try {
      Blocking.await(
          registration.registered, timeout, () -> Optional.ofNullable(registration.lastFailure));
      return registration;
    } catch (QuorateException e) {
      registration.closing.complete(null);
      throw e;
    }
  }

  /** Path of the znode. */
  public String path() {
    return path;
  }

  private void maintain() {
    Limits limits = Limits.until(closing);
    Duration wait = Duration.ZERO;
    while (!closing.isDone()) {
      try {
        limits.sleep(wait);
        try (Session session = client.openSession(sessionTimeout, limits)) {
          lastFailure = null;
          long openedAt = System.nanoTime();
          try {
            maintainIn(session);
          } finally {
            // If sessions end sooner, the waits grow: the ensemble may reject each watch of the
            // znode.
            if (System.nanoTime() - openedAt > session.timeout().toNanos()) {
              retries = new Retries();
            }
          }
        }
      } catch (QuorateException e) {
        lastFailure = e.failure();
        if (!e.isRetryable() && e.reason() != Reason.SESSION_EXPIRED) {
          // Has no effect once the znode was registered.
          registered.completeExceptionally(e);
        }
        if (e.reason() == Reason.CLOSED) {
          return;
        }
        wait = retries.waitAfter(e);
      }
    }
  }

  /** Keeps the znode until the registration is closed. Throws if the session is lost. */
  private void maintainIn(Session session) {
    Limits limits =
        Limits.until(CompletableFuture.anyOf(session.loss(), closing).thenAccept(x -> {}));
    for (int repetitions = 0; !closing.isDone(); repetitions++) {
      // If the caller may not read the znode, its watch ends at once. The wait slows the loop down.
      limits.sleep(Backoff.RETRY.delay(repetitions));
      if (create(session, limits)) {
        registered.complete(null);
        limits.retry(() -> Deletion.of(session.transport(), path));
      }
    }
  }

  /**
   * Returns whether the znode belongs to the session. If another session has it, returns when that
   * znode is gone.
   */
  private boolean create(Session session, Limits limits) {
    var directory = Directory.of(session.async(), path);
    String name = path.substring(path.lastIndexOf('/') + 1);
    try {
      directory.createNamed(limits, name, data, CreateMode.EPHEMERAL);
      return true;
    } catch (NodeExistsException e) {
      // An earlier attempt can have created the znode, or can create the next one.
      Stat stat = readExisting(session, limits).orElse(null);
      boolean isOwn = stat != null && stat.ephemeralOwner() == session.id();
      if (stat != null && !isOwn) {
        limits.retry(() -> Deletion.of(session.transport(), path, stat.czxid()));
      }
      return isOwn;
    }
  }

  /**
   * Returns the stat of the znode, if it exists. Without the permission to read it, waits until it
   * is deleted.
   */
  private Optional<Stat> readExisting(Session session, Limits limits) {
    var rejections = new Retries();
    while (true) {
      try {
        return limits.retry(() -> session.async().exists(path));
      } catch (NoAuthException e) {
        limits.sleep(rejections.waitAfter(e));
      }
    }
  }

  /** Deletes the znode. */
  @Override
  public void close() {
    closing.complete(null);
    Blocking.awaitUninterruptibly(work);
  }
}
