package io.github.quorate.client.internal;

import io.github.quorate.client.Failure;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.http2.Http2Connection;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.CommonProto.Role;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Keeps one connection to the ensemble, and replaces it when its server cannot serve. */
final class ConnectionManager {
  private static final Logger log = LoggerFactory.getLogger(ConnectionManager.class);

  /**
   * Time after which the client leaves a server that looks for a leader. Elections are shorter, so
   * the server is probably partitioned from the others.
   */
  private static final long LOOKING_MAX_NANOS = Duration.ofSeconds(1).toNanos();

  /**
   * For this time, a server that the client has left is tried only when the addresses before it
   * have failed. Otherwise, a near server that cannot serve would always overtake distant ones.
   */
  private static final long DISTRUST_NANOS = Duration.ofMinutes(1).toNanos();

  private final Settings settings;
  private final Duration stallTimeout;
  private final Dialer dialer;
  private final Delays delays;
  private final ObservedState observed;

  /** The connection, or the attempt to connect that all callers wait for. */
  private @Nullable CompletableFuture<Connection> current;

  /** Begins with the address to dial next. */
  private final List<Address> addresses;

  private final Map<Address, Long> leftAt = new HashMap<>();

  /** Number of failed rounds through all addresses, plus lost connections, since the last reply. */
  private int failures;

  /** Why the last attempt to connect has failed; null after a successful one. */
  private @Nullable Failure lastFailure;

  /** Time at which the server first reported that it has no leader; null while it has one. */
  private @Nullable Long lookingSince;

  /** Servers that were left for lack of a leader, since the last reply of a server with one. */
  private int leaderless;

  private boolean isClosed;

  ConnectionManager(Settings settings, Dialer dialer, Delays delays, ObservedState observed) {
    this.settings = settings;
    this.stallTimeout = settings.stallTimeout();
    this.addresses = new ArrayList<>(settings.addresses());
    this.dialer = dialer;
    this.delays = delays;
    this.observed = observed;
  }

  /**
   * Returns the connection. Connects if there is none: the future fails with {@link
   * Reason#UNREACHABLE} if no address accepts a connection.
   */
  synchronized CompletableFuture<Connection> get() {
    if (isClosed) {
      return CompletableFuture.failedFuture(
          QuorateException.of(Reason.CLOSED, "the client was closed"));
    }
    Connection last = lastConnected();
    if (last != null && !last.isOpen()) {
      forget(last);
    }
    if (current == null || current.isCompletedExceptionally()) {
      current =
          delays
              .after(Backoff.CONNECT.delay(failures))
              .thenCompose(waited -> dial(0, new ArrayList<>()));
    }
    // A copy, since callers can cancel their future.
    return current.copy();
  }

  /** Returns the connection if there is one, without connecting. */
  synchronized @Nullable Connection established() {
    Connection last = lastConnected();
    return last != null && last.isOpen() ? last : null;
  }

  private @Nullable Connection lastConnected() {
    if (isClosed || current == null || !current.isDone() || current.isCompletedExceptionally()) {
      return null;
    }
    return current.join();
  }

  /** Dials the addresses from this index on, until one accepts. */
  private CompletableFuture<Connection> dial(int first, List<String> errors) {
    if (first == addresses.size()) {
      var failure = new Failure(Reason.UNREACHABLE, String.join("; ", errors));
      recordFailure(failure);
      return CompletableFuture.failedFuture(QuorateException.of(failure));
    }
    List<Address> candidates = raceFrom(first);
    return DialRace.run(candidates, dialer::dial, settings.network().headStart(), delays)
        .thenApply(won -> new Connection(this, won.candidate(), won.channel(), settings, delays))
        .thenApply(this::supervise)
        .exceptionallyCompose(
            failure -> {
              Throwable cause = Futures.cause(failure);
              if (!(cause instanceof ConnectException)) {
                throw Unexpected.toException(cause);
              }
              errors.add(cause.getMessage());
              return dial(first + candidates.size(), errors);
            });
  }

  /** Opens a connection that only the caller uses. Its outcome changes nothing in the manager. */
  CompletableFuture<Http2Connection> dialThrowaway(Address address) {
    return dialer.dialAnyResponder(address);
  }

  private synchronized Connection supervise(Connection connection) {
    lastFailure = null;
    Collections.rotate(addresses, -addresses.indexOf(connection.address()) - 1);
    if (isClosed) {
      connection.close();
    }
    connection
        .channel()
        .whenRetired(
            () -> {
              forget(connection);
              connection.retireChannels();
            });
    return connection;
  }

  private synchronized void recordFailure(Failure failure) {
    failures++;
    lastFailure = failure;
  }

  synchronized @Nullable Failure lastFailure() {
    return lastFailure;
  }

  /** Returns an address, and those after it that may overtake it. */
  private synchronized List<Address> raceFrom(int first) {
    leftAt.values().removeIf(time -> System.nanoTime() - time > DISTRUST_NANOS);
    int end = first + 1;
    while (end < addresses.size() && !leftAt.containsKey(addresses.get(end))) {
      end++;
    }
    return List.copyOf(addresses.subList(first, end));
  }

  /** Handles the header of a reply. */
  void onReply(Connection connection, ReplyHeader header) {
    observed.record(header);
    synchronized (this) {
      failures = 0;
      if (header.getRole() != Role.ROLE_LOOKING) {
        lookingSince = null;
        leaderless = 0;
        return;
      }
    }
    onUnavailable(connection);
  }

  /** Handles the header of an error. It is no sign that the server has recovered. */
  void onError(ReplyHeader header) {
    observed.record(header);
  }

  /**
   * Handles a failure. Leaves the server if the failure shows that it cannot serve.
   *
   * @param hasStalled whether the server was silent for the stall timeout
   */
  void onFailure(Connection connection, Reason reason, boolean hasStalled) {
    onFailure(connection, reason, hasStalled, stallTimeout);
  }

  /** Handles the failure of a stream that has its own stall timeout. */
  void onFailure(Connection connection, Reason reason, boolean hasStalled, Duration timeout) {
    switch (reason) {
      case CONNECTION_LOST -> {
        if (!hasStalled && connection.channel().isProxy() && connection.isOpen()) {
          // The proxy may pass the next stream to another server.
          onUnavailable(connection);
        } else {
          leaveServer(connection, timeout);
        }
      }
      case UNAVAILABLE -> onUnavailable(connection);
      case TIMEOUT, DEADLINE_EXCEEDED -> {
        if (hasStalled) {
          leaveServer(connection, timeout);
        }
      }
      default -> log.trace("server works address={}", connection.address());
    }
  }

  /**
   * If there are other addresses, leaves a server that has no leader for longer than an election.
   * After that, tries each other address once without waiting for an election again.
   */
  private void onUnavailable(Connection connection) {
    synchronized (this) {
      if (!isCurrent(connection)) {
        return;
      }
      long now = System.nanoTime();
      if (lookingSince == null) {
        lookingSince = now;
      }
      boolean isSearching = leaderless > 0 && leaderless < addresses.size();
      if (addresses.size() == 1 || (!isSearching && now - lookingSince <= LOOKING_MAX_NANOS)) {
        return;
      }
      if (connection.hasOtherServer(stallTimeout)) {
        return;
      }
      leaderless++;
      forget(connection);
    }
    connection.close();
  }

  /**
   * Gives up the server of a stream that has this stall timeout. A balanced connection stays open
   * while it has another server: the caller only replaces its stream.
   */
  void leaveServer(Connection connection, Duration timeout) {
    if (!connection.hasOtherServer(timeout.compareTo(stallTimeout) < 0 ? timeout : stallTimeout)) {
      leave(connection);
    }
  }

  /** Closes the connection. The next call dials the next address. */
  void leave(Connection connection) {
    forget(connection);
    connection.close();
  }

  private synchronized void forget(Connection connection) {
    if (isCurrent(connection)) {
      current = null;
      leftAt.put(connection.address(), System.nanoTime());
      lookingSince = null;
      failures++;
      log.debug("leaving server address={}", connection.address());
    }
  }

  private boolean isCurrent(Connection connection) {
    return connection.equals(lastConnected());
  }

  void close() {
    CompletableFuture<Connection> last;
    synchronized (this) {
      isClosed = true;
      last = current;
    }
    if (last != null) {
      last.thenAccept(Connection::close);
    }
  }
}
