package io.github.quorate.client;

import io.github.quorate.client.internal.Calls;
import io.github.quorate.client.internal.Listeners;
import io.github.quorate.client.internal.RequestIds;
import io.github.quorate.client.internal.SessionClock;
import io.github.quorate.client.internal.SessionKeeper;
import io.github.quorate.client.internal.Transport;
import io.github.quorate.client.internal.proto.CommonProto.SessionCredential;
import io.github.quorate.client.internal.proto.SessionProto.OpenResponse;
import io.github.quorate.client.internal.proto.SessionProto.SessionState;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A session: a client with ephemeral znodes, locks and leadership, which exist as long as the
 * session.
 *
 * <p>The session keeps itself alive in the background, and continues on another server when its own
 * fails.
 */
public final class Session implements ZnodeOperations, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(Session.class);

  /** A healthy ensemble replies much sooner, and without a reply the session expires. */
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(2);

  private final SessionCredential credential;
  private final Duration timeout;
  private final Calls calls;
  private final SessionCalls sessionCalls;
  private final SessionKeeper keeper;
  private final Consumer<Session> onClose;
  private final Listeners<ConnectionState> listeners;
  private final RollCall rollCall = new RollCall();
  private final HeldLocks heldLocks = new HeldLocks();
  private @Nullable CompletableFuture<Void> closing;

  private Session(Calls opener, OpenResponse opened, long openedAt, Consumer<Session> onClose) {
    this.credential = SessionCalls.credential(opened);
    this.timeout = Duration.ofMillis(opened.getTimeoutMs());
    var options = opener.options().toBuilder().setSession(credential).build();
    this.calls = opener.withOptions(options).withIds(RequestIds.forSession());
    this.sessionCalls = new SessionCalls(opener.withTimeout(CLOSE_TIMEOUT));
    this.onClose = onClose;
    this.listeners = new Listeners<>(opener.transport().executor());
    this.keeper =
        SessionKeeper.start(opener.transport(), credential, timeout, openedAt, listeners::publish);
  }

  static Session open(Calls calls, Duration timeout, Limits limits, Consumer<Session> onClose) {
    var sessions = new SessionCalls(calls);
    SessionClock clock = SessionClock.system();
    while (true) {
      long openedAt = clock.getAsLong();
      OpenResponse opened = limits.await(sessions.open(timeout));
      long granted = Duration.ofMillis(opened.getTimeoutMs()).toNanos();
      if (clock.getAsLong() - openedAt < granted / 3) {
        return new Session(calls, opened, openedAt, onClose);
      }
      // The session may be about to expire.
      long keptAliveAt = clock.getAsLong();
      if (tryKeepAlive(sessions, opened, limits) && clock.getAsLong() - keptAliveAt < granted) {
        return new Session(calls, opened, keptAliveAt, onClose);
      }
    }
  }

  private static boolean tryKeepAlive(SessionCalls sessions, OpenResponse opened, Limits limits) {
    try {
      var reply = limits.await(sessions.keepAlive(SessionCalls.credential(opened)));
      return reply.getState() == SessionState.SESSION_STATE_ALIVE;
    } catch (SessionExpiredException e) {
      return false;
    }
  }

  @Override
  public AsyncZnodeOperations async() {
    return new ZnodeCalls(calls);
  }

  /** Id of the session: the {@link Stat#ephemeralOwner} of its ephemeral znodes. */
  public long id() {
    return credential.getSessionId();
  }

  /** Time without a connection after which the session expires. */
  public Duration timeout() {
    return timeout;
  }

  /** Lists the paths of the session's ephemeral znodes. */
  public List<String> ephemerals() {
    return Blocking.await(ephemeralsAsync());
  }

  /** Lists the paths of the session's ephemeral znodes that begin with a prefix. */
  public List<String> ephemerals(String prefix) {
    return Blocking.await(new ZnodeCalls(calls).ephemerals(prefix));
  }

  CompletableFuture<List<String>> ephemeralsAsync() {
    return new ZnodeCalls(calls).ephemerals("");
  }

  /** Present state of the connection. */
  public ConnectionState state() {
    return keeper.health().state();
  }

  /** Calls a listener after each change of {@link #state()}, one after the other. */
  public void onStateChange(Consumer<ConnectionState> listener) {
    listeners.add(listener);
  }

  /** Waits for a lock, among all clients that use the same path. Clients get it in turn. */
  public Lock lock(String path) {
    return Lock.acquire(this, path, Limits.until(loss()));
  }

  /**
   * Does the same as {@link #lock(String)}, but fails with {@link Reason#TIMEOUT} after a time.
   * With a time of zero, it takes the lock only if that is free.
   *
   * @throws SessionExpiredException if the session is lost
   */
  public Lock lock(String path, Duration timeout) {
    if (timeout.compareTo(Duration.ZERO) > 0) {
      return Lock.acquire(this, path, Limits.until(loss(), timeout));
    }
    return LockAttempt.exclusive(this, path).takeAtOnce();
  }

  /** Takes a lock if it is free, and returns nothing otherwise. Has the time limit of a call. */
  public Optional<Lock> tryLock(String path) {
    return LockAttempt.exclusive(this, path).takeIfFree();
  }

  /**
   * Waits for a lock as a reader: any number of readers hold it together. A reader waits for all
   * who have called {@link #lock(String)} before it, so readers cannot starve a writer.
   */
  public Lock sharedLock(String path) {
    return LockAttempt.shared(this, path).take(Limits.until(loss()));
  }

  /**
   * Does the same as {@link #sharedLock(String)}, but fails with {@link Reason#TIMEOUT} after a
   * time, which can be zero.
   */
  public Lock sharedLock(String path, Duration timeout) {
    LockAttempt attempt = LockAttempt.shared(this, path);
    return timeout.compareTo(Duration.ZERO) > 0
        ? attempt.take(Limits.until(loss(), timeout))
        : attempt.takeAtOnce();
  }

  /** Does the same as {@link #sharedLock(String)}, but returns nothing if it would have to wait. */
  public Optional<Lock> trySharedLock(String path) {
    return LockAttempt.shared(this, path).takeIfFree();
  }

  /**
   * Waits for leadership among all clients that use the same path, then does some work in the
   * calling thread. Leadership ends with the work.
   *
   * <p>The thread is interrupted if leadership is lost meanwhile.
   *
   * @param work gets the lock that stands for the leadership
   * @throws QuorateException if leadership was lost or could not be acquired
   * @throws E if the work fails
   */
  public <E extends Exception> void lead(String path, LeaderWork<E> work) throws E {
    runAsLeader(lock(path), work);
  }

  /**
   * Does the same as {@link #lead(String, LeaderWork)}, and publishes data, such as an address.
   *
   * @param data at most 64 KiB, which others read with {@link QuorateClient#leader}
   */
  public <E extends Exception> void lead(String path, byte[] data, LeaderWork<E> work) throws E {
    runAsLeader(LockAttempt.exclusive(this, path).withData(data).take(Limits.until(loss())), work);
  }

  /** Does the same as {@link #lead(String, byte[], LeaderWork)}, with text in UTF-8. */
  public <E extends Exception> void lead(String path, String text, LeaderWork<E> work) throws E {
    lead(path, text.getBytes(StandardCharsets.UTF_8), work);
  }

  private static <E extends Exception> void runAsLeader(Lock lock, LeaderWork<E> work) throws E {
    try (lock) {
      LossInterrupt.run(lock.lost(), () -> work.run(lock));
    }
  }

  /** What a leader does. */
  @FunctionalInterface
  public interface LeaderWork<E extends Exception> {
    /** Does the work. Its thread is interrupted when leadership is lost. */
    void run(Lock leadership) throws E;
  }

  Calls calls() {
    return calls;
  }

  Transport transport() {
    return calls.transport();
  }

  HeldLocks heldLocks() {
    return heldLocks;
  }

  RollCall rollCall() {
    return rollCall;
  }

  /** Returns a future that fails when the session is lost. */
  CompletableFuture<Void> loss() {
    return keeper.health().loss();
  }

  /** If the session is lost because its timeout has passed, adds the cause to an exception. */
  QuorateException withLossCause(QuorateException exception) {
    return keeper.health().withLossCause(exception);
  }

  /** Returns a future that is complete when the session has certainly ended. */
  CompletableFuture<Void> end() {
    return keeper.health().end();
  }

  /** Closes the session. Its ephemeral znodes are then deleted, and its locks free. */
  @Override
  public void close() {
    Blocking.awaitUninterruptibly(startClosing());
  }

  /** Starts to close the session. The future is complete when {@link #close} can return. */
  synchronized CompletableFuture<Void> startClosing() {
    if (closing == null) {
      keeper.close();
      onClose.accept(this);
      closing = sessionCalls.close(credential).handle((closed, failure) -> report(failure));
    }
    return closing;
  }

  private @Nullable Void report(@Nullable Throwable failure) {
    String id = Long.toHexString(id());
    if (failure instanceof SessionExpiredException) {
      log.debug("session expired before it was closed session=0x{}", id);
    } else if (failure != null) {
      log.warn(
          "closing session failed, it will expire session=0x{} error={}", id, failure.getMessage());
    }
    return null;
  }
}
