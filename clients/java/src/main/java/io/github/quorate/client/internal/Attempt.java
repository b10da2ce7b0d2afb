package io.github.quorate.client.internal;

import com.google.protobuf.Message;
import io.github.quorate.client.Failure;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.http2.TransferProgress;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.SessionProto.ChannelOperation;
import io.github.quorate.client.internal.proto.SessionProto.ChannelReply;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * One attempt at a call, on a Channel or as an RPC of its own. The result is the responses, or a
 * {@link Failed}. The network thread completes the future, so its callbacks must not block.
 *
 * <p>All times are those of {@link System#nanoTime}.
 */
final class Attempt<Q extends Message, R> extends CompletableFuture<List<R>>
    implements ResumableStream {
  /** Upper bound of what a Channel adds to a request: id, time limit, tags and gRPC's prefix. */
  private static final int OVERHEAD_BYTES = 32;

  /**
   * Tolerance of the stall timeout. With one address, the default time limit of a call equals the
   * stall timeout, and a little of it has passed when the attempt starts.
   */
  static final long STALL_TOLERANCE_NANOS = Duration.ofMillis(100).toNanos();

  /** A poll that slow transfers prolong ends this long before the deadline, so that it succeeds. */
  private static final Duration POLL_MARGIN = Duration.ofSeconds(1);

  private final Rpc<Q, R> rpc;
  private final Q request;
  private final long startedAt = System.nanoTime();
  private final long deadline;
  private final long stallNanos;
  private final TransferProgress transfers;
  private final boolean isRepeatable;

  /**
   * When the server counts as stalled, unless a slow transfer postpones that: the stall timeout
   * after the start, after the last response, or after the wait of a long poll.
   */
  private volatile long due;

  /** Stays set even if a transfer moves after the attempt has expired. */
  private volatile boolean hasStalled;

  private volatile boolean isSent;
  private volatile int serverId;
  private volatile @Nullable Token token;
  private volatile @Nullable LongPoll<R> poll;

  /**
   * Starts the clock of an attempt.
   *
   * @param isRepeatable whether the attempt ends after the stall timeout, so that another can
   *     follow
   */
  Attempt(
      Rpc<Q, R> rpc,
      Q request,
      long deadline,
      Duration stallTimeout,
      TransferProgress transfers,
      boolean isRepeatable) {
    this.rpc = rpc;
    this.request = request;
    this.deadline = deadline;
    this.stallNanos = stallTimeout.toNanos();
    this.due = startedAt + stallNanos;
    this.transfers = transfers;
    this.isRepeatable = isRepeatable;
  }

  Rpc<Q, R> rpc() {
    return rpc;
  }

  Q request() {
    return request;
  }

  /** Returns an upper bound of the request's size on a Channel. */
  int bytes() {
    return request.getSerializedSize() + OVERHEAD_BYTES;
  }

  /** Returns the time until the deadline of the call. */
  Duration remaining() {
    return Duration.ofNanos(deadline - System.nanoTime());
  }

  /** Returns the request as an operation of a Channel. */
  ChannelOperation toOperation(long id, long now) {
    // Rounded up, so that the server does not give up before the client.
    long millis = Math.max(0, deadline - now) / 1_000_000 + 1;
    ChannelOperation.Builder operation =
        ChannelOperation.newBuilder()
            .setId(id)
            .setTimeoutMs((int) Math.min(millis, Integer.MAX_VALUE));
    rpc.requireChannelForm().setRequest().accept(operation, request);
    return operation.build();
  }

  /** Records the token that a server gets for this attempt. */
  void setToken(@Nullable Token used) {
    token = used;
  }

  @Nullable Token token() {
    return token;
  }

  /** Records the server that the attempt's RPC or Channel has named last. */
  void setServerId(int id) {
    serverId = id;
  }

  @Override
  public int serverId() {
    return serverId;
  }

  @Override
  public void abandon(Failure failure) {
    fail(new AttemptFailure(failure, null), /* blamesServer= */ false);
  }

  /** Has to be called before the first byte of the request can leave the client. */
  void markSent() {
    isSent = true;
  }

  boolean isSent() {
    return isSent;
  }

  long startedAt() {
    return startedAt;
  }

  long stallNanos() {
    return stallNanos;
  }

  /** Lets the stall timeout count from this time, unless it already ends later. */
  void awaitFrom(long time) {
    if (time + stallNanos - due > 0) {
      due = time + stallNanos;
    }
  }

  /**
   * Handles that the request is sent now. It may have waited behind a slow transfer, and that time
   * does not count.
   */
  void awaitFromSending() {
    if (transfers.hasMovedWithin(stallNanos)) {
      awaitFrom(System.nanoTime());
    }
  }

  /** Makes the attempt due together with an earlier reply, behind which it has to wait. */
  void inheritDue(long time) {
    due = time;
  }

  /** Makes the attempt a long poll, before it is sent. */
  void setPoll(LongPoll<R> longPoll) {
    poll = longPoll;
    if (longPoll.isAwaited() == null) {
      awaitFrom(System.nanoTime() + longPoll.time().toNanos());
    }
  }

  /** Whether the attempt polls a stream of states. Only such an attempt counts as resumable. */
  boolean pollsStates() {
    LongPoll<R> own = poll;
    return own != null && own.isAwaited() != null;
  }

  /** If the attempt polls a stream of states, ends it with this one: now, or after the wait. */
  void offerToPoll(R state, Delays delays) {
    LongPoll<R> own = poll;
    Predicate<R> isAwaited = own == null ? null : own.isAwaited();
    if (own == null || isAwaited == null) {
      return;
    }
    if (isAwaited.test(state)) {
      complete(List.of(state));
    } else {
      endPollAfter(own.time(), state, System.nanoTime(), own.time(), delays);
    }
  }

  /** Ends a poll with its last state, unless the next one may wait behind a slow transfer. */
  private void endPollAfter(Duration delay, R state, long began, Duration wait, Delays delays) {
    awaitFrom(System.nanoTime() + delay.toNanos());
    delays.runUnlessDone(
        this,
        delay,
        () -> {
          long untilSilence = transfers.timeToStall(began, wait).toNanos();
          long nanos = Math.min(untilSilence, remaining().minus(POLL_MARGIN).toNanos());
          if (nanos > 0) {
            endPollAfter(Duration.ofNanos(nanos), state, began, wait, delays);
          } else {
            complete(List.of(state));
          }
        });
  }

  /** Whether the server has been silent for the stall timeout. */
  boolean hasStalled() {
    return hasStalled
        || transfers.postpone(due, stallNanos) - System.nanoTime() <= STALL_TOLERANCE_NANOS;
  }

  /** Returns when to ask again. If that time has passed, it is time for {@link #expire}. */
  long expiresAt() {
    long stallsAt = transfers.postpone(due, stallNanos);
    return isRepeatable && stallsAt - deadline < 0 ? stallsAt : deadline;
  }

  /** Whether the time of {@link #expiresAt} has passed. */
  boolean checkExpiry(long now) {
    boolean isExpired = expiresAt() - now <= 0;
    if (isExpired && deadline - now > 0) {
      hasStalled = true;
    }
    return isExpired;
  }

  /** Ends the attempt for lack of a reply. */
  void expire() {
    fail(
        deadline - System.nanoTime() <= 0
            ? AttemptFailure.timeout()
            : AttemptFailure.of(Reason.CONNECTION_LOST, "the server stopped replying"));
  }

  /** Ends the attempt with its reply on a Channel, whose message has this header. */
  void onReply(ChannelReply reply, ReplyHeader header) {
    Rpc.ChannelForm<Q, R> form = rpc.requireChannelForm();
    if (reply.hasError()) {
      fail(GrpcFailures.ofReply(reply));
    } else if (reply.getResultCase() == form.resultCase()) {
      // As in the response of an RPC, the header has the zxid of the reply.
      boolean isSame = reply.getZxid() == 0 || reply.getZxid() == header.getZxid();
      ReplyHeader own = isSame ? header : header.toBuilder().setZxid(reply.getZxid()).build();
      complete(List.of(form.response().apply(reply, own)));
    } else {
      fail(AttemptFailure.of(Reason.PROTOCOL, "the reply is that of another operation"));
    }
  }

  void fail(AttemptFailure failure) {
    fail(failure, /* blamesServer= */ true);
  }

  /** Ends the attempt. See {@link Failed#blamesServer}. */
  void fail(AttemptFailure failure, boolean blamesServer) {
    AttemptFailure own = remaining().isNegative() ? failure.afterDeadline() : failure;
    completeExceptionally(new Failed(isSent ? own : own.withMaybeApplied(false), blamesServer));
  }

  /** The failure of an attempt. Has no stack trace: errors such as NO_NODE are frequent. */
  static final class Failed extends Exception {
    private static final long serialVersionUID = 1L;

    private final transient AttemptFailure failure;
    private final boolean blamesServer;

    private Failed(AttemptFailure failure, boolean blamesServer) {
      super(null, null, /* enableSuppression= */ false, /* writableStackTrace= */ false);
      this.failure = failure;
      this.blamesServer = blamesServer;
    }

    AttemptFailure failure() {
      return failure;
    }

    /** False if the failure is no reason to leave the server, such as a cut by a proxy. */
    boolean blamesServer() {
      return blamesServer;
    }
  }
}
