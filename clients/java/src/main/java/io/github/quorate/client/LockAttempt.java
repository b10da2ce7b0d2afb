package io.github.quorate.client;

import com.google.protobuf.ByteString;
import io.github.quorate.client.internal.Calls;
import io.github.quorate.client.internal.LongPoll;
import io.github.quorate.client.internal.RequestIds;
import io.github.quorate.client.internal.Rpc;
import io.github.quorate.client.internal.proto.CommonProto.RequestId;
import io.github.quorate.client.internal.proto.LockProto.AcquireRequest;
import io.github.quorate.client.internal.proto.LockProto.AcquireResponse;
import io.github.quorate.client.internal.proto.LockProto.Hold;
import io.github.quorate.client.internal.proto.LockProto.LockMode;
import io.github.quorate.client.internal.proto.LockProto.ReleaseRequest;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * A place in the queue of a lock, which the servers' LockService manages.
 *
 * <p>A request id of the session names the attempt, so each call can be repeated at any server. The
 * id is open only until the attempt has joined the queue: during a wait, it would stall the
 * session's writes.
 */
final class LockAttempt {
  /** Maximum wait of one call. Only its end shows that the server does not hang. */
  private static final int WAIT_MAX_MILLIS = 20_000;

  private final Session session;
  private final AcquireRequest.Builder request;
  private RequestId id = RequestId.getDefaultInstance();
  private int callsMade;

  /** Whether the only call was refused. Its release may be refused for the same reason. */
  private boolean isRefused;

  private LockAttempt(Session session, String path, LockMode mode) {
    this.session = session;
    this.request = AcquireRequest.newBuilder().setPath(path).setMode(mode);
  }

  static LockAttempt exclusive(Session session, String path) {
    return new LockAttempt(session, path, LockMode.LOCK_MODE_EXCLUSIVE);
  }

  static LockAttempt shared(Session session, String path) {
    return new LockAttempt(session, path, LockMode.LOCK_MODE_READ);
  }

  LockAttempt withData(byte[] data) {
    request.setData(ByteString.copyFrom(data));
    return this;
  }

  /** Returns nothing, and leaves no znode, if the lock is not free. */
  Optional<Lock> takeIfFree() {
    return join(Limits.until(session.loss(), session.calls().timeout()));
  }

  /** Does the same as {@link #takeIfFree}, but fails like a wait whose time is up. */
  Lock takeAtOnce() {
    return takeIfFree()
        .orElseThrow(() -> QuorateException.of(Reason.TIMEOUT, "the lock is not free"));
  }

  /** Joins the queue, and waits for the lock. */
  Lock take(Limits limits) {
    session.heldLocks().warnIfBlocking(request.getPath(), isShared());
    request.setKeepPlace(true).setOwnKeepAlives(true);
    Optional<Lock> lock = join(limits);
    id = id.toBuilder().clearAcknowledgedThrough().build();
    // With a short session, the caller also wants to leave a server that hangs sooner.
    request.setWaitMs((int) Math.min(session.timeout().toMillis(), WAIT_MAX_MILLIS));
    while (lock.isEmpty()) {
      lock = acquire(limits);
    }
    return lock.get();
  }

  private boolean isShared() {
    return request.getMode() == LockMode.LOCK_MODE_READ;
  }

  private Optional<Lock> join(Limits limits) {
    RequestIds ids = Objects.requireNonNull(session.calls().ids());
    CompletableFuture<RequestId> turn = ids.begin();
    try {
      id = limits.await(turn);
      return acquire(limits);
    } finally {
      // Also finishes an id that has arrived just when the wait for it ended.
      turn.thenAccept(ids::finish);
    }
  }

  private Optional<Lock> acquire(Limits limits) {
    try {
      AcquireResponse held = limits.retry(this::send);
      String znode = held.getCheck().getPath();
      return Optional.of(
          new Lock(
              session,
              this::leaveInBackground,
              znode,
              held.getToken(),
              isShared(),
              limits.signal()));
    } catch (QuorateException e) {
      String name = e.failure().name();
      // LOCK_LOST: an earlier call, whose reply was lost, has found the lock held and has left.
      if ("LOCK_HELD".equals(name) || ("LOCK_LOST".equals(name) && !request.getKeepPlace())) {
        return Optional.empty();
      }
      boolean hasGivenUp = limits.isOver() || e.reason() == Reason.CLOSED;
      isRefused = callsMade == 1 && !e.maybeApplied() && !hasGivenUp;
      leaveInBackground();
      throw explainMissingRoute(e);
    }
  }

  private CompletableFuture<AcquireResponse> send() {
    callsMade++;
    Calls calls = session.calls();
    AcquireRequest sent = request.setOptions(calls.options().toBuilder().setRequestId(id)).build();
    var wait = new LongPoll<AcquireResponse>(Duration.ofMillis(sent.getWaitMs()), null);
    return calls
        .withOptions(sent.getOptions())
        .poll(Rpc.ACQUIRE, options -> sent, wait, Function.identity());
  }

  /** Repeats the release until the session ends: a znode would block all later contenders. */
  private void leaveInBackground() {
    session.transport().executor().execute(this::leave);
  }

  private void leave() {
    Calls calls = session.calls();
    var hold = Hold.newBuilder().setPath(request.getPath()).setSequence(id.getSequence());
    var release =
        ReleaseRequest.newBuilder().setHold(hold.setSession(calls.options().getSession())).build();
    Limits limits = Limits.until(session.end());
    var retries = new Retries();
    Duration wait = Duration.ZERO;
    while (!limits.isOver()) {
      try {
        limits.sleep(wait);
        limits.retry(() -> calls.call(Rpc.RELEASE, options -> release, Function.identity()));
        return;
      } catch (QuorateException e) {
        if (isRefused || limits.isOver()) {
          return;
        }
        if (e.reason() == Reason.UNIMPLEMENTED) {
          // A proxy has no route to LockService, but the znode can be deleted without it.
          new Contender(session, hold.getPath(), new UUID(session.id(), id.getSequence())).leave();
          return;
        }
        wait = retries.waitAfter(e);
      }
    }
  }

  /** Returns the failure of a call of LockService, with advice if a proxy has no route to it. */
  static QuorateException explainMissingRoute(QuorateException failure) {
    return failure.reason() == Reason.UNIMPLEMENTED
            && !failure.failure().message().contains("HTTP API")
        ? QuorateException.of(
            Reason.UNIMPLEMENTED,
            "a proxy has no route to LockService: let it pass quorate.v1.LockService on")
        : failure;
  }
}
