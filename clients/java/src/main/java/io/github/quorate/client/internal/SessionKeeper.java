package io.github.quorate.client.internal;

import io.github.quorate.client.ConnectionState;
import io.github.quorate.client.Failure;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.proto.CommonProto.SessionCredential;
import io.github.quorate.client.internal.proto.SessionProto.KeepAliveResponse;
import io.github.quorate.client.internal.proto.SessionProto.SessionState;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a session alive, on one stream after the other. Needs a thread for each session, so that a
 * slow callback cannot delay a keep-alive.
 */
public final class SessionKeeper implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(SessionKeeper.class);

  /**
   * Maximum interval between checks of the clock. Timers stop while the machine is suspended, so a
   * single timer would report the loss of the session, or send the next keep-alive, too late.
   */
  private static final Duration CHECK_INTERVAL = Duration.ofMillis(500);

  /**
   * Minimum number of checks of the clock in each timeout. A pause is measured by how late a check
   * is, so the measurement can be short by up to one interval.
   */
  private static final int CHECKS_PER_TIMEOUT = 10;

  private final Transport transport;
  private final ConnectionManager connections;
  private final SessionCredential session;
  private final Duration timeout;
  private final LongSupplier clock;
  private final SessionHealth health;
  private final KeepAliveBypass bypass;
  private final Thread thread;

  /** Number of broken streams since the last reply. */
  private int failures;

  private @Nullable Token token;

  private SessionKeeper(
      Transport transport,
      SessionCredential session,
      Duration timeout,
      LongSupplier clock,
      SessionHealth health) {
    this.transport = transport;
    this.connections = transport.connections().lease();
    this.session = session;
    this.timeout = timeout;
    this.clock = clock;
    this.health = health;
    this.bypass = new KeepAliveBypass(transport, session, timeout, interval(), clock, health);
    this.thread =
        new Thread(this::run, "quorate-session-" + Long.toHexString(session.getSessionId()));
    thread.setDaemon(true);
  }

  /**
   * Starts to keep a session alive.
   *
   * @param openedAt time of {@link SessionClock} at which the client asked for the session
   */
  public static SessionKeeper start(
      Transport transport,
      SessionCredential session,
      Duration timeout,
      long openedAt,
      Consumer<ConnectionState> listener) {
    return start(transport, session, timeout, openedAt, listener, SessionClock.system());
  }

  static SessionKeeper start(
      Transport transport,
      SessionCredential session,
      Duration timeout,
      long openedAt,
      Consumer<ConnectionState> listener,
      LongSupplier clock) {
    String id = Long.toHexString(session.getSessionId());
    Consumer<String> onLoss = cause -> log.warn("session lost: {} session=0x{}", cause, id);
    var health =
        new SessionHealth(clock, openedAt, timeout, checkInterval(timeout), listener, onLoss);
    var keeper = new SessionKeeper(transport, session, timeout, clock, health);
    keeper.checkTimeout();
    keeper.thread.start();
    return keeper;
  }

  public SessionHealth health() {
    return health;
  }

  /** Stops the keep-alives. */
  @Override
  public void close() {
    health.onEnd(new Failure(Reason.CLOSED, "the session was closed"));
    thread.interrupt();
  }

  private void run() {
    try {
      while (!health.hasEnded()) {
        Backoff backoff = Backoff.RETRY;
        try {
          keepAlive(connect());
        } catch (QuorateException e) {
          onFailure(e);
          if (!e.isRetryable() && !health.hasEnded() && health.loss().isDone()) {
            backoff = Backoff.REJECTION;
          }
        }
        TimeUnit.NANOSECONDS.sleep(backoff.delay(failures).toNanos());
        failures++;
      }
    } catch (InterruptedException e) {
      log.trace("session closed");
    } finally {
      transport.connections().release(connections);
    }
  }

  private Connection connect() throws InterruptedException {
    try {
      return connections.get().get();
    } catch (ExecutionException e) {
      throw Unexpected.toException(e.getCause() == null ? e : e.getCause());
    }
  }

  /** Sends keep-alives on a connection until it breaks or the session ends. */
  private void keepAlive(Connection connection) throws InterruptedException {
    Credentials credentials = transport.settings().credentials();
    token = credentials.token();
    var stream = new KeepAliveStream(credentials.authorize(connection, token));
    connection.servers().add(stream);
    try (stream) {
      exchange(connection, stream);
    } catch (QuorateException e) {
      if (stream.isAbandoned()) {
        throw e;
      }
      if (e.reason() == Reason.UNAVAILABLE) {
        // The server has already waited for a leader, and the session has no time to wait again.
        connections.leaveServer(connection, interval());
      } else {
        boolean hasStalled = e.reason() != Reason.CONNECTION_LOST;
        connections.onFailure(connection, e.reason(), hasStalled, interval());
      }
      if (e.reason() == Reason.TIMEOUT) {
        connection.endStreamsOf(stream.serverId());
      }
      throw e;
    } finally {
      connection.servers().remove(stream);
    }
  }

  /**
   * Sends a keep-alive in each interval, also while replies wait behind a slow transfer: the
   * session would expire without. Twice in each interval, bypasses such a transfer.
   */
  private void exchange(Connection connection, KeepAliveStream stream) throws InterruptedException {
    // These three have times of the session's clock.
    Queue<Long> unanswered = new ArrayDeque<>();
    long nextAt = clock.getAsLong();
    long bypassAt = nextAt;
    long awaitedSince = System.nanoTime();
    while (!health.hasEnded()) {
      long now = clock.getAsLong();
      if (now - bypassAt >= 0) {
        bypassAt = nextAt;
        if (!unanswered.isEmpty() && connection.transfers().hasMovedWithin(interval().toNanos())) {
          bypass.send();
        }
      }
      if (now - nextAt >= 0) {
        if (unanswered.isEmpty()) {
          awaitedSince = System.nanoTime();
        }
        unanswered.add(now);
        nextAt = now + interval().toNanos();
        bypassAt = now + interval().toNanos() / 2;
        send(stream);
      }
      long waitNanos = Math.min(nextAt - now, CHECK_INTERVAL.toNanos());
      if (!unanswered.isEmpty()) {
        waitNanos = Math.min(waitNanos, bypassAt - now);
        waitNanos = Math.min(waitNanos, nanosToStall(connection, awaitedSince));
      }
      // The stream reports the end of the session even without a request.
      KeepAliveResponse reply = stream.receive(Duration.ofNanos(waitNanos));
      if (reply != null) {
        awaitedSince = System.nanoTime();
        handle(connection, reply, unanswered.poll());
      } else if (!unanswered.isEmpty() && nanosToStall(connection, awaitedSince) <= 0) {
        throw QuorateException.of(Reason.TIMEOUT, "the server did not answer a keep-alive");
      }
    }
  }

  private long nanosToStall(Connection connection, long awaitedSince) {
    return connection.transfers().timeToStall(awaitedSince, interval()).toNanos();
  }

  private void send(KeepAliveStream stream) {
    Token newest = transport.settings().credentials().token();
    stream.send(session, newest == null || newest.equals(token) ? null : newest);
    token = newest;
  }

  /**
   * Handles a message of the stream.
   *
   * @param sentAt time of the keep-alive that the message answers; null if it answers none
   */
  private void handle(Connection connection, KeepAliveResponse reply, @Nullable Long sentAt) {
    connection.onReply(reply.getHeader());
    failures = 0;
    Failure end = endOf(reply.getState());
    if (end != null) {
      throw QuorateException.of(end);
    }
    if (sentAt != null) {
      health.extendUntil(sentAt + timeout.toNanos());
      long untilNext = sentAt + interval().toNanos() - clock.getAsLong();
      connection.servers().recordAnsweredKeepAlive(System.nanoTime() + untilNext);
    }
  }

  /** Reports the loss of the session when its timeout has passed without a reply. */
  private void checkTimeout() {
    if (!health.hasEnded()) {
      health.checkClock();
      Duration remaining = health.check();
      Duration interval = checkInterval(timeout);
      boolean isSoon = !remaining.isNegative() && remaining.compareTo(interval) < 0;
      transport.delays().run(isSoon ? remaining : interval, this::checkTimeout);
    }
  }

  private static Duration checkInterval(Duration timeout) {
    Duration share = timeout.dividedBy(CHECKS_PER_TIMEOUT);
    return share.compareTo(CHECK_INTERVAL) < 0 ? share : CHECK_INTERVAL;
  }

  private static @Nullable Failure endOf(SessionState state) {
    return switch (state) {
      // Only the server that ended an expired session reports it as expired, the others as closed.
      case SESSION_STATE_EXPIRED, SESSION_STATE_CLOSED ->
          new Failure(Reason.SESSION_EXPIRED, "the session has ended: open a new one");
      case SESSION_STATE_MOVED ->
          new Failure(Reason.SESSION_MOVED, "another connection took over the session");
      case SESSION_STATE_ALIVE, SESSION_STATE_UNSPECIFIED, UNRECOGNIZED -> null;
    };
  }

  private void onFailure(QuorateException failure) {
    log.debug("keep-alive stream ended error={}", failure.failure());
    health.onKeepAliveFailure(failure.failure());
    switch (failure.reason()) {
      case SESSION_EXPIRED, SESSION_MOVED, CLOSED -> health.onEnd(failure.failure());
      default -> health.onBreak();
    }
    if (failure.reason() == Reason.AUTH_FAILED) {
      // Calls the token function, so that the next stream begins with its result.
      transport.settings().credentials().replace(token);
    }
  }

  /**
   * Returns the interval of keep-alives, which is also the stall timeout of each reply. If a server
   * stops replying, one interval remains for the next server before the session expires.
   */
  private Duration interval() {
    return timeout.dividedBy(3);
  }
}
