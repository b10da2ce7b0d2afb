package io.github.quorate.client.internal;

import io.github.quorate.client.Event;
import io.github.quorate.client.Failure;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.proto.CommonProto.Consistency;
import io.github.quorate.client.internal.proto.WatchProto.WatchCanceled;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreate;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreated;
import io.github.quorate.client.internal.proto.WatchProto.WatchItem;
import io.github.quorate.client.internal.proto.WatchProto.WatchResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A watch, on one RPC after the other. {@link WatchState} decides how it continues. */
public final class WatchStream implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(WatchStream.class);

  /** Time without a message after which the watch is stale: two progress reports are missing. */
  private static final Duration PATIENCE = Duration.ofSeconds(22);

  private static final Failure DENIED =
      new Failure(Reason.NO_AUTH, "the ACL does not let you read the watched znode");
  private static final Failure MAY_BE_OLD =
      new Failure(Reason.UNAVAILABLE, "it has started from a state that may be old");

  private final Upkeep upkeep;
  private final Transport transport;
  private final ConnectionManager connections;
  private final WatchState state;
  private final WatchListener listener;

  /** Null while the watch connects, and after its end. */
  private @Nullable WatchRpc rpc;

  /** Whether the listener is ready for the next events. */
  private boolean wantsNext = true;

  /** Number of RPCs that ended since the last item of the watch. */
  private int failures;

  private Backoff backoff = Backoff.RETRY;

  /** Why the watch connects again; null after an item of the watch. */
  private @Nullable Failure lastFailure;

  /** Whether the RPC accepts a state of any age. */
  private boolean isLocal;

  /**
   * A stale copy that resumes stays stale until it has applied the changes up to this zxid, which
   * the server had at the start of the RPC. 0 if the watch does not catch up.
   */
  private long catchUpZxid;

  private boolean hasStarted;
  private boolean hasEnded;

  private WatchStream(
      Transport transport, WatchCreate request, WatchListener listener, Upkeep upkeep) {
    this.upkeep = upkeep;
    this.transport = transport;
    this.connections = transport.connections().lease();
    this.state = new WatchState(request);
    this.listener = listener;
  }

  /** Starts a watch that logs no outages, because the state of a session tells about them. */
  public static WatchStream open(Transport transport, WatchCreate request, WatchListener listener) {
    return open(transport, request, listener, new Upkeep(transport, /* subject= */ null));
  }

  /** Starts a watch. */
  public static WatchStream open(
      Transport transport, WatchCreate request, WatchListener listener, Upkeep upkeep) {
    var watch =
        new WatchStream(transport, request.toBuilder().setWatchId(1).build(), listener, upkeep);
    upkeep.useConnections(watch.connections);
    upkeep.expect(Upkeep.START_PATIENCE);
    watch.connect();
    return watch;
  }

  private void connect() {
    transport
        .delays()
        .after(backoff.delay(failures))
        .thenCompose(waited -> connections.get())
        .thenCompose(this::awaitFirstToken)
        .whenComplete(
            (connection, failure) -> {
              if (failure == null) {
                start(connection);
              } else {
                onUnreachable(Futures.cause(failure));
              }
            });
  }

  /**
   * Waits for the client's first token. {@link #start} must not do that: the token function can
   * block for ever, and {@link #close} needs the same lock.
   */
  private CompletableFuture<Connection> awaitFirstToken(Connection connection) {
    Credentials credentials = transport.settings().credentials();
    var hasToken = credentials.awaitOtherToken(/* rejected= */ null, transport.executor());
    return hasToken.thenApply(done -> connection);
  }

  private synchronized void start(Connection connection) {
    if (hasEnded) {
      return;
    }
    try {
      rpc = new WatchRpc(this, transport, connection);
      WatchCreate.Builder request = state.request(transport.newestState()).toBuilder();
      if (upkeep.rules().allowsStale()) {
        // A linearizable start would wait for a quorum.
        request.getOptionsBuilder().setConsistency(Consistency.CONSISTENCY_SESSION);
      } else if (!request.hasStartZxid() && !transport.observed().isSynced()) {
        request.getOptionsBuilder().setConsistency(Consistency.CONSISTENCY_LINEARIZABLE);
      }
      request.getAccessBuilder().setRequired(upkeep.rules().requiresAccess());
      isLocal = upkeep.rules().allowsStale() && failures > 0;
      if (isLocal) {
        request.getOptionsBuilder().clearMinZxid().setConsistency(Consistency.CONSISTENCY_LOCAL);
      }
      rpc.start(request.build());
    } catch (RuntimeException | Error e) {
      end(Unexpected.toException(e));
    }
  }

  private synchronized void onUnreachable(Throwable cause) {
    QuorateException failure = Unexpected.toException(cause);
    if (hasEnded) {
      log.trace("watch closed while it was connecting");
    } else if (failure.isRetryable() && (hasStarted || !transport.settings().failFast())) {
      lastFailure = failure.failure();
      upkeep.interrupt(failure.failure());
      connect();
    } else {
      end(failure);
    }
  }

  /** Allows the next events: the listener has handled all earlier ones. */
  public synchronized void readNext() {
    wantsNext = true;
    upkeep.expect(PATIENCE);
    if (rpc != null) {
      rpc.read();
    }
  }

  /**
   * Returns the zxid up to which all changes were received; 0 until a server has started the watch,
   * and during the initial state.
   */
  public synchronized long zxid() {
    return state.zxid();
  }

  /** Returns why the watch is not receiving items, if it has failed since the last one. */
  public synchronized Optional<Failure> lastFailure() {
    return Optional.ofNullable(lastFailure == null ? connections.lastFailure() : lastFailure);
  }

  /** Ends the watch. */
  @Override
  public void close() {
    end(null);
  }

  private void end(@Nullable QuorateException failure) {
    synchronized (this) {
      if (hasEnded) {
        return;
      }
      hasEnded = true;
      leaveRpc();
    }
    transport.connections().release(connections);
    if (!listener.keepsCopy()) {
      upkeep.end(failure == null ? null : failure.failure());
    }
    listener.onEnd(failure);
  }

  private void leaveRpc() {
    if (rpc != null) {
      rpc.close();
      rpc = null;
    }
  }

  /** Whether the watch uses this RPC, and not a later one. */
  synchronized boolean isOn(WatchRpc sender) {
    return rpc == sender;
  }

  synchronized void onMessage(WatchRpc sender, WatchResponse message) {
    if (!isOn(sender)) {
      return;
    }
    try {
      process(sender, message);
    } catch (RuntimeException | Error e) {
      // No reconnect, since the next stream could have the same message.
      end(Unexpected.toException(e));
    }
  }

  private void process(WatchRpc sender, WatchResponse message) {
    sender.connection().onReply(message.getHeader());
    List<Event> events = new ArrayList<>();
    boolean confirms = !listener.keepsCopy() || state.zxid() != 0;
    boolean hasProgress = false;
    for (WatchItem item : message.getItemsList()) {
      if (item.hasCanceled()) {
        deliver(events);
        // The listener may have closed the watch.
        if (isOn(sender)) {
          onCanceled(sender, item.getCanceled());
        }
        return;
      }
      failures = 0;
      lastFailure = null;
      if (item.hasCreated()) {
        WatchCreated created = item.getCreated();
        Failure doubt = created.getDenied() ? DENIED : isLocal ? MAY_BE_OLD : null;
        upkeep.onStart(doubt, !created.getDenied() && created.getCallerId() != 0);
        boolean resumesStaleCopy = confirms && listener.keepsCopy() && upkeep.stale().isPresent();
        catchUpZxid = resumesStaleCopy ? message.getHeader().getZxid() : 0;
      }
      hasProgress |= item.hasProgress();
      if (confirms && catchUpZxid == 0) {
        upkeep.confirm();
      }
      state.onHeader(message.getHeader());
      events.addAll(state.onItem(item));
      if (item.hasCreated() && !hasStarted) {
        hasStarted = true;
        listener.onStarted(item.getCreated().getZxid());
      }
    }
    deliver(events);
    // A server ends the replay of missed changes with a progress report.
    if (catchUpZxid != 0 && (hasProgress || Long.compareUnsigned(state.zxid(), catchUpZxid) >= 0)) {
      catchUpZxid = 0;
      upkeep.confirm();
    }
    if (isLocal && !upkeep.rules().allowsStale()) {
      onFailure(sender, MAY_BE_OLD, /* hasNewToken= */ false);
    } else if (isOn(sender)) {
      sender.renewToken();
      if (wantsNext) {
        readNext();
      }
    }
  }

  private void deliver(List<Event> events) {
    if (!events.isEmpty()) {
      wantsNext = listener.onEvents(events);
    }
  }

  private void onCanceled(WatchRpc sender, WatchCanceled canceled) {
    if (!canceled.hasError()) {
      end(null);
      return;
    }
    Failure failure = GrpcFailures.ofError(canceled.getError(), canceled.getCompactedZxid());
    switch (failure.reason()) {
      case LAGGED, COMPACTED, ZXID_UNKNOWN -> {
        List<Event> events = state.onCanceled(canceled, failure.reason());
        if (events == null) {
          end(QuorateException.of(failure));
        } else {
          reconnect(failure, events);
        }
      }
      default -> onFailure(sender, failure, /* hasNewToken= */ false);
    }
  }

  /**
   * Handles the end of an RPC.
   *
   * @param hasNewToken whether the next RPC has another token than the rejected one
   */
  synchronized void onFailure(WatchRpc sender, Failure failure, boolean hasNewToken) {
    if (!isOn(sender)) {
      return;
    }
    log.debug("watch stream ended error={}", failure);
    backoff = Backoff.RETRY;
    if (failure.reason() == Reason.UNIMPLEMENTED && hasStarted) {
      backoff = Backoff.REJECTION;
      failure =
          new Failure(
              Reason.CONNECTION_LOST, "a proxy has no route to the servers: " + failure.message());
    }
    if (!failure.reason().isRetryable() && !hasNewToken) {
      end(QuorateException.of(failure));
      return;
    }
    lastFailure = failure;
    boolean mustLeaveServer =
        switch (failure.reason()) {
          case TIMEOUT, UNAVAILABLE -> true;
          // A busy server is left only after the second failure in a row.
          default -> failures > 0;
        };
    if (failure.reason() == Reason.CONNECTION_LOST) {
      connections.onFailure(sender.connection(), failure.reason(), /* hasStalled= */ false);
    } else if (mustLeaveServer) {
      connections.leaveServer(sender.connection(), transport.settings().stallTimeout());
    }
    if (failure.reason() == Reason.TIMEOUT) {
      sender.connection().endStreamsOf(sender.serverId());
    }
    // A rejected token that has a successor is no refusal.
    reconnect(
        hasNewToken ? new Failure(Reason.CONNECTION_LOST, failure.message()) : failure,
        state.onBreak());
  }

  /** Continues on another RPC, because another stream has stalled at the server of this one. */
  synchronized void onAbandoned(WatchRpc sender, Failure failure) {
    if (isOn(sender)) {
      backoff = Backoff.RETRY;
      lastFailure = failure;
      reconnect(failure, state.onBreak());
    }
  }

  /** Passes the events to the listener, and continues on another RPC. */
  private void reconnect(Failure failure, List<Event> events) {
    upkeep.interrupt(failure);
    failures++;
    leaveRpc();
    deliver(events);
    connect();
  }
}
