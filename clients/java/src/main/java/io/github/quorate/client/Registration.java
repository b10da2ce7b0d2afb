package io.github.quorate.client;

import io.github.quorate.client.internal.Backoff;
import io.github.quorate.client.internal.Upkeep;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * An ephemeral znode that is created again when it disappears: after the end of its session, in a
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

  private final Upkeep upkeep;

  /** Null until the first one is open. */
  private @Nullable Session lastSession;

  private Registration(QuorateClient client, String path, byte[] data, Duration sessionTimeout) {
    this.client = client;
    this.path = path;
    this.data = data;
    this.upkeep = new Upkeep(client.transport(), "the registration of " + path);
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
          registration.registered,
          timeout,
          () -> registration.upkeep.stale().map(Health.Stale::failure));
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

  /** Is stale while the instance may not be listed. */
  public Health health() {
    return upkeep;
  }

  private void maintain() {
    upkeep.expect(Upkeep.START_PATIENCE);
    try {
      Limits.until(closing).keep(upkeep, limits -> maintainIn(session(limits)));
    } catch (QuorateException e) {
      // Has no effect once the znode was registered.
      registered.completeExceptionally(e);
    } finally {
      upkeep.end(null);
      if (lastSession != null) {
        lastSession.close();
      }
    }
  }

  /**
   * Keeps a lost session until a server says that it has ended: after an outage, it still has the
   * znode.
   */
  private Session session(Limits limits) {
    if (lastSession != null && lastSession.end().isDone()) {
      lastSession.close();
      lastSession = null;
    }
    if (lastSession == null) {
      lastSession = client.openSession(sessionTimeout, limits);
    }
    return lastSession;
  }

  /** Keeps the znode. Throws when the session is lost, or the registration is closed. */
  private Void maintainIn(Session session) {
    if (session.loss().isDone()) {
      // A call shows why the keep-alives fail, for example because the token has expired.
      Limits.until(closing).await(session.ephemeralsAsync());
      throw QuorateException.of(Reason.SESSION_EXPIRED, "the session may have expired");
    }
    Limits limits =
        Limits.until(CompletableFuture.anyOf(session.loss(), closing).thenAccept(x -> {}));
    for (int repetitions = 0; ; repetitions++) {
      // If the caller may not read the znode, its watch ends at once. The wait slows the loop down.
      limits.sleep(Backoff.REJECTION.delay(repetitions));
      if (create(session, limits)) {
        upkeep.confirm();
        registered.complete(null);
        long listedAt = System.nanoTime();
        limits.retry(() -> Deletion.of(session.transport(), path));
        if (System.nanoTime() - listedAt > session.timeout().toNanos()) {
          repetitions = 0;
        }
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
      // The session may have a znode that it may not read.
      if (registered.isDone() && limits.await(session.ephemeralsAsync()).contains(path)) {
        return true;
      }
      // An earlier attempt can have created the znode, or can create the next one.
      Stat stat = readExisting(session, limits).orElse(null);
      boolean isOwn = stat != null && stat.ephemeralOwner() == session.id();
      if (stat != null && !isOwn) {
        String advice = "wait until its session ends, or give each instance its own name";
        upkeep.interrupt(
            new Failure(Reason.NODE_EXISTS, "another owner has this znode: " + advice));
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
