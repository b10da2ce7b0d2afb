package io.github.quorate.client.internal;

import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.proto.CommonProto.ErrorReason;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.SessionProto.ChannelItem;
import io.github.quorate.client.internal.proto.SessionProto.ChannelReply;
import io.github.quorate.client.internal.proto.SessionProto.ChannelRequest;
import io.github.quorate.client.internal.proto.SessionProto.ChannelResponse;
import io.grpc.StatusException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Carries the calls of one {@link ChannelKind} on a connection, on one Channel after the other.
 *
 * <p>The lane has no thread. A thread that finds work for the stream does it, unless another thread
 * is doing so: see {@link #advance}. No thread holds the lock while it sends or completes a call.
 */
final class ChannelLane {
  /** Minimum time between searches for expired calls, each of which visits all calls. */
  private static final long CHECK_INTERVAL_MIN_NANOS = Duration.ofMillis(5).toNanos();

  private final Connection connection;
  private final Credentials credentials;
  private final ChannelTimes times;
  private final Duration stallTimeout;
  private final Delays delays;
  private final PendingCalls calls = new PendingCalls();
  private final Alarm alarm;

  /** Null until a call or a probe needs one. */
  private @Nullable ChannelStream stream;

  /** Whether the probe of the stream has its reply. */
  private boolean isConfirmed;

  /** Whether the stream gets no more calls. */
  private boolean isRetired;

  /** Time of the stream's last message; until it is confirmed, that is the probe. */
  private long sentAt;

  /**
   * Time of the last reply that showed progress: a server that works through a queue is not left.
   */
  private volatile long progressAt = System.nanoTime();

  private boolean wantsProbe;
  private boolean isAdvancing;

  ChannelLane(Connection connection, Settings settings, Delays delays) {
    this.connection = connection;
    this.credentials = settings.credentials();
    this.times = settings.channelTimes();
    this.stallTimeout = settings.stallTimeout();
    this.delays = delays;
    this.alarm = new Alarm(delays, this::checkTimes);
  }

  /** Sends a call as soon as a stream can take it. */
  void send(Attempt<?, ?> call) {
    long id;
    synchronized (this) {
      id = calls.add(call);
      if (!isRetired) {
        calls.passOnOverdue(call);
      }
      alarm.ringBy(call.expiresAt());
      if (stream != null && !isConfirmed) {
        alarm.ringBy(probeDeadline());
      }
    }
    call.exceptionally(
        failure -> {
          drop(id);
          return List.of();
        });
    advance();
  }

  /** Forgets a call that was cancelled. */
  private void drop(long id) {
    synchronized (this) {
      if (!calls.remove(id)) {
        return;
      }
    }
    advance();
  }

  /** Opens a stream without a call, to find out whether streams reach the server. */
  void probe() {
    synchronized (this) {
      wantsProbe = true;
    }
    retire();
  }

  /** Closes the stream as soon as its calls have their replies. */
  void retire() {
    synchronized (this) {
      isRetired = true;
    }
    advance();
  }

  /**
   * Gives up the stream if it has reached this server, which has stalled on another one. A slow
   * transfer may finish.
   */
  void leaveServer(int serverId, AttemptFailure failure) {
    boolean hasTransfer = connection.transfers().hasMovedWithin(stallTimeout.toNanos());
    Runnable ending = () -> {};
    synchronized (this) {
      if (stream == null || stream.serverId() != serverId) {
        return;
      }
      isRetired = true;
      if (!hasTransfer) {
        ending = abort(failure);
      }
    }
    ending.run();
    advance();
  }

  /**
   * Opens and closes streams and sends messages, until nothing is left to do. If another thread is
   * at that, leaves the work to it: calls that arrive meanwhile then share a message.
   */
  void advance() {
    if (takeTurn()) {
      runSteps();
    }
  }

  /** Returns whether the calling thread has to call {@link #runSteps}, and no other thread will. */
  private synchronized boolean takeTurn() {
    boolean isFree = !isAdvancing;
    isAdvancing = true;
    return isFree;
  }

  private void runSteps() {
    while (true) {
      try {
        Runnable step = nextStep();
        if (step == null) {
          return;
        }
        step.run();
      } catch (RuntimeException | Error e) {
        abort(new AttemptFailure(Unexpected.toException(e).failure(), true)).run();
      }
    }
  }

  /** Returns what to do outside of the lock. With null, the thread stops advancing. */
  private synchronized @Nullable Runnable nextStep() {
    Runnable step = stream == null ? openingStep() : stepOn(stream);
    isAdvancing = step != null;
    return step;
  }

  private @Nullable Runnable openingStep() {
    if (!calls.hasWaiting() && !wantsProbe) {
      return null;
    }
    wantsProbe = false;
    var opened = new ChannelStream(this, credentials.token());
    stream = opened;
    isConfirmed = false;
    isRetired = false;
    sentAt = System.nanoTime();
    alarm.ringBy(probeDeadline());
    alarm.ringBy(idleDeadline());
    return () -> opened.start(credentials.authorize(connection, opened.token()));
  }

  private @Nullable Runnable stepOn(ChannelStream open) {
    if (calls.hasWaiting()) {
      boolean hasOldToken = !Objects.equals(open.token(), credentials.token());
      isRetired |= hasOldToken || !open.hasSpaceFor(calls.nextBytes());
    }
    if (isRetired) {
      if (calls.hasSent()) {
        return null;
      }
      detachStream();
      return () -> open.close(delays);
    }
    if (!calls.hasWaiting() || !isConfirmed || !open.isReady()) {
      return null;
    }
    // A large call may exceed a limit of the server, which then ends the stream. So no other call
    // may wait for a reply on it, and none follows.
    boolean isLarge = calls.nextBytes() > PendingCalls.SHARED_BYTES_MAX;
    if (isLarge && calls.hasSent()) {
      return null;
    }
    isRetired = isLarge;
    sentAt = System.nanoTime();
    ChannelRequest message = calls.takeMessage(open.bytesLeft(), open.token(), sentAt);
    return () -> open.send(message);
  }

  /** Makes the lane ignore its stream from now on. No call may wait for a reply. */
  private void detachStream() {
    stream = null;
    calls.forgetOwedReplies();
    if (!calls.hasWaiting()) {
      alarm.cancel();
    }
  }

  void onMessage(ChannelStream sender, ChannelResponse message) {
    long now = System.nanoTime();
    // First, so that a caller's next read requires the state that its reply has shown.
    if (showsProgress(message)) {
      progressAt = now;
      connection.onReply(newestState(message));
    } else {
      connection.onError(newestState(message));
    }
    // Callers whom the replies wake leave their next calls to this thread, for a single message.
    boolean hasTurn = takeTurn();
    try {
      for (ChannelItem item : message.getItemsList()) {
        Attempt<?, ?> call = item.hasReply() ? takeCall(sender, item.getReply(), now) : null;
        if (call != null) {
          connection.servers().recordAnsweredCall(call.startedAt());
          call.onReply(item.getReply(), message.getHeader());
        }
      }
    } finally {
      if (hasTurn) {
        runSteps();
      } else {
        advance();
      }
    }
  }

  /** Whether a message has a reply that a server which cannot serve would not send. */
  private static boolean showsProgress(ChannelResponse message) {
    for (ChannelItem item : message.getItemsList()) {
      ErrorReason reason = item.getReply().getError().getReason();
      if (item.getReply().getId() != ChannelStream.PROBE_ID
          && reason != ErrorReason.ERROR_REASON_UNAVAILABLE
          && reason != ErrorReason.ERROR_REASON_DEADLINE_EXCEEDED) {
        return true;
      }
    }
    return false;
  }

  /** Returns the header of a message, with the highest zxid in the message. */
  private static ReplyHeader newestState(ChannelResponse message) {
    ReplyHeader header = message.getHeader();
    for (ChannelItem item : message.getItemsList()) {
      long zxid = item.getReply().getZxid();
      if (Long.compareUnsigned(zxid, header.getZxid()) > 0) {
        header = header.toBuilder().setZxid(zxid).build();
      }
    }
    return header;
  }

  /** Returns the call that waits for a reply; null for the probe's reply, and for late replies. */
  private synchronized @Nullable Attempt<?, ?> takeCall(
      ChannelStream sender, ChannelReply reply, long now) {
    if (sender != stream) {
      return null;
    }
    if (!isConfirmed) {
      isConfirmed = true;
      connection.useChannels();
    }
    Attempt<?, ?> call = calls.removeSent(reply.getId(), now);
    if (call != null && reply.hasError()) {
      call.setServerId(sender.serverId());
      call.awaitFrom(progressAt);
      ErrorReason reason = reply.getError().getReason();
      if (reason == ErrorReason.ERROR_REASON_UNAVAILABLE
          || (reason == ErrorReason.ERROR_REASON_DEADLINE_EXCEEDED && call.hasStalled())) {
        retireIfBalanced();
      }
    }
    return call;
  }

  /** Handles a server that cannot serve. Behind a proxy, the next stream can reach another one. */
  private void retireIfBalanced() {
    isRetired |= connection.isBalanced();
  }

  void onEnd(ChannelStream ended, StatusException status) {
    AttemptFailure failure = GrpcFailures.ofStatus(status);
    boolean isOfServer = GrpcFailures.isOfServer(status);
    boolean isOfProxy = !isOfServer && connection.isOpen();
    connection.onError(status);
    boolean isRefused;
    List<Attempt<?, ?>> unanswered;
    synchronized (this) {
      if (ended != stream) {
        return;
      }
      isRefused = !isConfirmed && (isOfProxy || failure.reason() == Reason.QUOTA_EXCEEDED);
      if (isRefused) {
        connection.useUnaryCalls();
      }
      unanswered = calls.removeAll();
      detachStream();
    }
    // The status of a proxy is about the stream: the server may have applied earlier messages.
    boolean isDefect = Unexpected.findError(status).isPresent();
    AttemptFailure cut =
        isDefect ? failure : AttemptFailure.of(Reason.CONNECTION_LOST, failure.failure().message());
    AttemptFailure ofCalls = isOfServer ? failure : cut.withMaybeApplied(true);
    for (Attempt<?, ?> call : unanswered) {
      if (isRefused) {
        connection.sendUnary(call);
      } else {
        call.setToken(ended.token());
        // The manager itself replaces a connection that is not open.
        call.fail(ofCalls, /* blamesServer= */ isOfServer);
      }
    }
    advance();
  }

  /** Gives up the stream and all calls. Returns what remains to do outside of the lock. */
  private synchronized Runnable abort(AttemptFailure failure) {
    ChannelStream broken = stream;
    List<Attempt<?, ?>> unanswered = calls.removeAll();
    detachStream();
    return () -> {
      unanswered.forEach(call -> call.fail(failure, /* blamesServer= */ false));
      if (broken != null) {
        try {
          broken.cancel();
        } catch (RuntimeException | Error e) {
          Unexpected.log(e);
        }
      }
    };
  }

  /** Applies the time limits of the calls, of the probe, and of an idle stream. */
  private void checkTimes() {
    List<Attempt<?, ?>> expired;
    List<Attempt<?, ?>> diverted = List.of();
    synchronized (this) {
      long now = System.nanoTime();
      calls.awaitFrom(progressAt);
      expired = calls.removeExpired(now);
      int serverId = stream == null ? 0 : stream.serverId();
      expired.forEach(call -> call.setServerId(serverId));
      if (expired.stream().anyMatch(Attempt::hasStalled)) {
        retireIfBalanced();
      }
      // The stream stays open: if the server was only slow, its reply ends the unary calls.
      if (stream != null && !isConfirmed && calls.hasWaiting()) {
        long probeDeadline = probeDeadline();
        if (probeDeadline - now > 0) {
          alarm.ringBy(probeDeadline);
        } else {
          connection.useUnaryCalls();
          diverted = calls.removeAll();
        }
      }
      isRetired |= idleDeadline() - now <= 0;
      setAlarm(now);
    }
    expired.forEach(Attempt::expire);
    diverted.forEach(connection::sendUnary);
    advance();
  }

  private void setAlarm(long now) {
    calls
        .nanosUntilExpiry(now)
        .ifPresent(nanos -> alarm.ringBy(now + Math.max(nanos, CHECK_INTERVAL_MIN_NANOS)));
    if (stream != null && !isRetired) {
      alarm.ringBy(idleDeadline());
    }
  }

  private long probeDeadline() {
    long timeout = times.probeTimeout().toNanos();
    return connection.transfers().postpone(sentAt + timeout, timeout);
  }

  private long idleDeadline() {
    return sentAt + times.idleTimeout().toNanos();
  }
}
