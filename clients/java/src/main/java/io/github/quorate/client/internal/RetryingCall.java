package io.github.quorate.client.internal;

import com.google.protobuf.Message;
import io.github.quorate.client.Failure;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.proto.CommonProto.Consistency;
import io.github.quorate.client.internal.proto.CommonProto.RequestId;
import io.github.quorate.client.internal.proto.CommonProto.RequestOptions;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A call that is retried until its deadline, if a retry is harmless and can succeed. Cancelling the
 * call cancels the present attempt.
 *
 * <p>Any step can run in the network thread, so none may block or run a callback of the user.
 */
final class RetryingCall<Q extends Message, R, T> extends CompletableFuture<T> {
  private static final Logger log = LoggerFactory.getLogger(RetryingCall.class);

  /**
   * Minimum remaining time for another attempt at a write. With less, the reply may arrive too
   * late, and the outcome of a write that was certainly not applied would become unknown.
   */
  private static final Duration LAST_WRITE_MIN = Duration.ofMillis(200);

  /**
   * Factor of the stall timeout for a large write that is sent again. The links between the servers
   * may be thin, and each attempt at another server would begin anew.
   */
  private static final int LARGE_WRITE_PATIENCE = 4;

  private final Calls calls;
  private final Transport transport;
  private final ConnectionManager connections;
  private final Rpc<Q, R> rpc;
  private final Function<RequestOptions, Q> request;
  private final @Nullable LongPoll<R> poll;
  private final Function<List<R>, T> result;
  private final long deadline;
  private final long began = SessionClock.system().nowOrEarlier();

  /** What the call waits for. */
  private volatile @Nullable CompletableFuture<?> step;

  private volatile @Nullable RequestId id;

  /**
   * Whether the call is a write that may have taken effect, or may still do so. The refusal of
   * another attempt does not end the doubt: servers do not store refusals.
   */
  private volatile boolean isInDoubt;

  private @Nullable AttemptFailure last;

  /** Failure of the last attempt; null if the request was not sent before. */
  private @Nullable Failure resendReason;

  private int failures;
  private boolean isSent;
  private boolean hasNewToken;

  RetryingCall(
      Calls calls,
      ConnectionManager connections,
      Rpc<Q, R> rpc,
      Function<RequestOptions, Q> request,
      @Nullable LongPoll<R> poll,
      Function<List<R>, T> result) {
    this.calls = calls;
    this.transport = calls.transport();
    this.connections = connections;
    this.rpc = rpc;
    this.request = request;
    this.poll = poll;
    this.result = result;
    this.deadline = System.nanoTime() + calls.timeout().toNanos();
  }

  CompletableFuture<T> start() {
    whenComplete((done, failure) -> cancelStep());
    RequestIds ids = calls.ids();
    if (isWrite() && ids != null && !calls.options().hasRequestId()) {
      CompletableFuture<RequestId> turn = transport.delays().limit(ids.begin(), remaining());
      // Also finishes an id that arrives after the call was cancelled.
      turn.thenAccept(next -> whenComplete((done, failure) -> ids.finish(next)));
      await(
          turn,
          next -> {
            id = next;
            connect();
          },
          failure ->
              retryOrFail(
                  AttemptFailure.of(
                      Reason.TIMEOUT,
                      "the write was not sent, because the oldest of the last "
                          + RequestIds.WINDOW
                          + " writes is still in flight")));
    } else {
      proceed(this::connect);
    }
    return this;
  }

  private void connect() {
    Connection established = connections.established();
    if (established != null && transport.settings().credentials().isReady()) {
      send(established);
      return;
    }
    await(
        transport.delays().limit(connections.get(), remaining()),
        this::authorize,
        failure -> retryOrFail(ofWaiting(failure, "not connected before the deadline")));
  }

  /** Waits for the client's first token, then sends the request. */
  private void authorize(Connection connection) {
    await(
        awaitOtherToken(null),
        hasToken -> send(connection),
        failure ->
            retryOrFail(
                ofWaiting(failure, "the token function returned no token before the deadline")));
  }

  /** Does the same as {@link Credentials#awaitOtherToken}, but fails at the deadline. */
  private CompletableFuture<Boolean> awaitOtherToken(@Nullable Token rejected) {
    Credentials credentials = transport.settings().credentials();
    var hasOther = credentials.awaitOtherToken(rejected, transport.executor());
    return transport.delays().limit(hasOther, remaining());
  }

  private void send(Connection connection) {
    if (resendReason != null && hasLaterWriteInSession()) {
      fail(QuorateException.of(resendReason));
      return;
    }
    boolean wasInDoubt = isInDoubt;
    long stateMark = transport.observed().mark();
    RequestOptions options = options();
    Duration stallTimeout = transport.settings().stallTimeout();
    Q message = request.apply(options);
    if (wasInDoubt && message.getSerializedSize() > PendingCalls.SHARED_BYTES_MAX) {
      stallTimeout = stallTimeout.multipliedBy(LARGE_WRITE_PATIENCE);
    }
    var attempt =
        new Attempt<>(rpc, message, deadline, stallTimeout, connection.transfers(), isRepeatable());
    if (poll != null) {
      attempt.setPoll(poll);
    }
    // Set before `isDone` is checked: a caller cancels the call first, and then reads `isInDoubt`.
    isInDoubt = isWrite();
    if (isDone()) {
      return;
    }
    await(
        attempt,
        responses -> {
          if (isWrite() || options.getConsistency() == Consistency.CONSISTENCY_LINEARIZABLE) {
            transport.observed().markSynced();
          }
          onReply(responses, wasInDoubt);
        },
        cause -> {
          if (!(cause instanceof Attempt.Failed failed)) {
            throw new IllegalStateException("an attempt has failed without a reason", cause);
          }
          AttemptFailure failure = failed.failure();
          if (failed.blamesServer()) {
            connections.onFailure(connection, failure.reason(), attempt.hasStalled());
            if (isStall(failure.reason(), attempt)) {
              connection.endStreamsOf(attempt.serverId());
            }
          }
          isSent |= attempt.isSent();
          isInDoubt = wasInDoubt || (isWrite() && failure.leavesWriteInDoubt());
          Token token = attempt.token();
          if (failure.reason() == Reason.AUTH_FAILED && token != null && mayTryOtherToken()) {
            retryWithOtherToken(token, failure);
          } else if (isOwnBoundOutdated(failure, options, stateMark)) {
            retryInTime(failure);
          } else {
            retryOrFail(failure);
          }
        });
    if (needsItsConnection()) {
      connection.keepOpenFor(attempt);
    }
    connection.send(attempt, ChannelKind.of(rpc, options));
  }

  private static boolean isStall(Reason reason, Attempt<?, ?> attempt) {
    return switch (reason) {
      case CONNECTION_LOST, TIMEOUT, DEADLINE_EXCEEDED -> attempt.hasStalled();
      default -> false;
    };
  }

  private void onReply(List<R> responses, boolean wasInDoubt) {
    try {
      succeed(result.apply(responses));
    } catch (QuorateException refusal) {
      // An operation of a transaction has failed.
      throw wasInDoubt ? QuorateException.of(refusal.failure().withMaybeApplied(true)) : refusal;
    }
  }

  /** A Channel can end with its token while the server applies a write. */
  private boolean mayTryOtherToken() {
    return !hasNewToken && (isRepeatable() || !isInDoubt);
  }

  /** Whether a read has failed because the client added a zxid of data that was replaced. */
  private boolean isOwnBoundOutdated(AttemptFailure failure, RequestOptions sent, long stateMark) {
    return failure.reason() == Reason.ZXID_UNKNOWN
        && !sent.getMinZxid().equals(calls.options().getMinZxid())
        && transport.observed().isReplacedSince(stateMark);
  }

  private void retryWithOtherToken(Token rejected, AttemptFailure failure) {
    await(
        awaitOtherToken(rejected),
        isReplaced -> {
          if (isReplaced) {
            hasNewToken = true;
            resendReason = isSent ? toFailureOfCall(failure) : null;
            connect();
          } else {
            retryOrFail(failure);
          }
        },
        timeout -> retryOrFail(failure));
  }

  private RequestOptions options() {
    RequestOptions options = calls.options();
    if (rpc.kind() == Rpc.Kind.READ) {
      return transport.requireNewestState(transport.observed().chooseConsistency(options));
    }
    if (isInDoubt && !options.hasSession()) {
      long millis = Math.max((SessionClock.system().getAsLong() - began) / 1_000_000, 1);
      options = options.toBuilder().setInDoubtMs(millis).build();
    }
    RequestId own = id;
    return own == null ? options : options.toBuilder().setRequestId(own).build();
  }

  private void retryOrFail(AttemptFailure attempt) {
    if (attempt.allowsRetry(isRepeatable(), transport.settings().failFast())) {
      retryInTime(attempt);
    } else {
      fail(QuorateException.of(toFailureOfCall(attempt)));
    }
  }

  /** Makes another attempt after a wait, or fails if the deadline is too near. */
  private void retryInTime(AttemptFailure attempt) {
    last = attempt;
    Failure failure = toFailureOfCall(attempt);
    failures++;
    Duration wait = Backoff.RETRY.delay(failures);
    Duration retryAfter = attempt.failure().retryAfter();
    if (retryAfter != null && retryAfter.compareTo(wait) > 0) {
      wait = retryAfter;
    }
    Duration needed = isWrite() ? wait.plus(LAST_WRITE_MIN) : wait;
    if (needed.compareTo(remaining()) >= 0) {
      fail(QuorateException.of(failure));
      return;
    }
    if (isSent) {
      resendReason = failure;
    }
    log.debug("retrying call method={} error={}", rpc.method().getBareMethodName(), failure);
    await(
        transport.delays().after(wait),
        waited -> connect(),
        cause -> fail(QuorateException.of(failure)));
  }

  /** Returns the failure of the whole call if this attempt is the last one. */
  private Failure toFailureOfCall(AttemptFailure attempt) {
    return attempt.failure().withMaybeApplied(isInDoubt);
  }

  /**
   * Whether the session has made a later write. Then this write must not be sent again, since a
   * session's writes take effect in order.
   */
  private boolean hasLaterWriteInSession() {
    RequestIds ids = calls.ids();
    RequestId own = id;
    return own != null
        && ids != null
        && calls.options().hasSession()
        && ids.last() != own.getSequence();
  }

  /**
   * Waits for a step. Continues with one of the functions, unless the caller has cancelled the call
   * in the meantime.
   */
  private <S> void await(
      CompletableFuture<S> next, Consumer<S> onSuccess, Consumer<Throwable> onFailure) {
    step = next;
    if (isDone()) {
      next.cancel(true);
    }
    // Unlike `whenComplete`, this does not wrap each failure in an exception with a stack trace.
    next.handle(
        (value, failure) -> {
          proceed(
              failure == null
                  ? () -> onSuccess.accept(value)
                  : () -> onFailure.accept(Futures.cause(failure)));
          return null;
        });
  }

  /** Continues the call, unless it was cancelled. Each exception becomes the call's failure. */
  private void proceed(Runnable continuation) {
    try {
      if (!isDone()) {
        continuation.run();
      }
    } catch (QuorateException e) {
      fail(e);
    } catch (RuntimeException | Error e) {
      Failure unexpected = Unexpected.toException(e).failure();
      fail(QuorateException.of(unexpected.withMaybeApplied(isInDoubt)));
    }
  }

  private void succeed(T value) {
    deliver(() -> complete(value));
  }

  private void fail(QuorateException failure) {
    isInDoubt = failure.maybeApplied();
    deliver(() -> completeExceptionally(failure));
  }

  private void deliver(Runnable completion) {
    if (calls.isBlocking()) {
      completion.run();
    } else {
      transport.callbacks().execute(completion);
    }
  }

  private void cancelStep() {
    CompletableFuture<?> present = step;
    if (present != null) {
      present.cancel(true);
    }
  }

  @Override
  public boolean complete(T value) {
    finishId();
    return super.complete(value);
  }

  @Override
  public boolean completeExceptionally(Throwable failure) {
    finishId();
    return super.completeExceptionally(failure);
  }

  @Override
  public boolean cancel(boolean mayInterruptIfRunning) {
    finishId();
    return super.cancel(mayInterruptIfRunning);
  }

  /** Finishes this write before the caller's callbacks run, since their writes may wait for it. */
  private void finishId() {
    RequestIds ids = calls.ids();
    RequestId own = id;
    if (ids != null && own != null) {
      ids.finish(own);
    }
  }

  /** Whether the call is a write that may have taken effect, or may still do so. */
  boolean isInDoubt() {
    return isInDoubt;
  }

  /** Returns the failure of a wait that precedes the request. */
  private AttemptFailure ofWaiting(Throwable cause, String timeoutMessage) {
    if (!(cause instanceof TimeoutException)) {
      return new AttemptFailure(Unexpected.toException(cause).failure(), null);
    }
    // The last failure says more than that the time has passed.
    if (last != null) {
      return last;
    }
    Failure unreachable = connections.lastFailure();
    return unreachable == null
        ? AttemptFailure.of(Reason.TIMEOUT, timeoutMessage)
        : new AttemptFailure(unreachable, null);
  }

  private boolean isWrite() {
    return rpc.kind() == Rpc.Kind.WRITE;
  }

  private boolean isRepeatable() {
    return !isWrite() || id != null || calls.options().hasRequestId();
  }

  /**
   * Whether the loss of the connection can fail the call, or a tree would have to begin anew. A
   * write of a session is not sent again after a later one.
   */
  private boolean needsItsConnection() {
    boolean isTree = rpc.method().equals(Rpc.STREAM_TREE.method());
    boolean isWriteOfSession = isWrite() && calls.options().hasSession();
    return isTree || isWriteOfSession || !isRepeatable();
  }

  private Duration remaining() {
    return Duration.ofNanos(deadline - System.nanoTime());
  }
}
