package io.github.quorate.client.internal;

import com.google.protobuf.Message;
import io.github.quorate.client.Failure;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.http2.Http2Connection;
import io.github.quorate.client.internal.http2.TransferProgress;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.CommonProto.Role;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A connection to one server. It sends calls on Channels, or as RPCs of their own if streams do not
 * reach the server.
 */
final class Connection {
  private static final Logger log = LoggerFactory.getLogger(Connection.class);

  private final ConnectionManager manager;
  private final Address address;
  private final Http2Connection channel;
  private final Settings settings;
  private final Delays delays;
  private final Map<ChannelKind, ChannelLane> lanes = new EnumMap<>(ChannelKind.class);
  private final ServersBehind servers = new ServersBehind(System::nanoTime);
  private final IdleCheck idleCheck;

  /** Whether the last probe has failed. */
  private volatile boolean isUnary;

  /** While calls are unary, the time at which a probe last failed or was sent. */
  private final AtomicLong probedAt = new AtomicLong();

  Connection(
      ConnectionManager manager,
      Address address,
      Http2Connection channel,
      Settings settings,
      Delays delays) {
    this.manager = manager;
    this.address = address;
    this.channel = channel;
    this.settings = settings;
    this.delays = delays;
    this.idleCheck = new IdleCheck(channel, settings, delays, () -> manager.dialThrowaway(address));
    for (ChannelKind kind : ChannelKind.values()) {
      lanes.put(kind, new ChannelLane(this, settings, delays));
    }
    channel.transfers().sendMarkersWith(this::sendMarker);
  }

  private CompletableFuture<Boolean> sendMarker() {
    return CompletableFuture.completedFuture(TransferProgress.HISTORY_MAX)
        .thenComposeAsync(
            timeout -> ServerProbe.responds(channel, timeout, delays), delays.executor());
  }

  Address address() {
    return address;
  }

  Http2Connection channel() {
    return channel;
  }

  TransferProgress transfers() {
    return channel.transfers();
  }

  /** Keeps the idle check from closing the connection until this call has ended. */
  void keepOpenFor(Attempt<?, ?> call) {
    idleCheck.suspendUntil(call);
  }

  /** Sends a call, and completes it. The client has to have its first token. */
  void send(Attempt<?, ?> call, ChannelKind kind) {
    if (call.remaining().isNegative()) {
      call.expire();
      return;
    }
    idleCheck.beforeCall(call.request());
    ChannelLane lane = lanes.get(kind);
    if (lane == null || call.rpc().channelForm() == null) {
      sendUnary(call);
    } else if (isUnary) {
      sendUnary(call);
      if (takeTurnToProbe()) {
        lane.probe();
      }
    } else {
      lane.send(call);
    }
  }

  private boolean takeTurnToProbe() {
    long last = probedAt.get();
    long now = System.nanoTime();
    return now - last >= settings.channelTimes().probeInterval().toNanos()
        && probedAt.compareAndSet(last, now);
  }

  /** Ends the unary calls, as after the reply to a probe. */
  void useChannels() {
    isUnary = false;
  }

  /** Handles the failure of a probe. */
  void useUnaryCalls() {
    log.debug("no Channel to the server, making unary calls address={}", address);
    probedAt.set(System.nanoTime());
    isUnary = true;
  }

  /** Sends a call as an RPC of its own, and completes it. */
  <Q extends Message, R> void sendUnary(Attempt<Q, R> call) {
    CompletableFuture<Void> end;
    List<R> responses = new ArrayList<>(1);
    try {
      Token token = settings.credentials().token();
      var authorized = settings.credentials().authorize(this, token);
      call.setToken(token);
      call.markSent();
      call.awaitFromSending();
      end =
          UnaryCall.send(
              authorized,
              call.rpc().method(),
              call.request(),
              call.remaining(),
              response -> {
                call.awaitFrom(System.nanoTime());
                ReplyHeader header = call.rpc().header().apply(response);
                call.setServerId(header.getServerId());
                onReply(header);
                servers.recordAnsweredCall(call.startedAt());
                responses.add(response);
                call.offerToPoll(response, delays);
              });
    } catch (RuntimeException | Error e) {
      var failure = new AttemptFailure(Unexpected.toException(e).failure(), true);
      call.fail(failure, /* blamesServer= */ false);
      return;
    }
    call.whenComplete((done, failure) -> end.cancel(true));
    if (call.pollsStates()) {
      servers.add(call);
      call.whenComplete((done, failure) -> servers.remove(call));
    }
    end.whenComplete(
        (done, status) -> {
          if (status != null) {
            onError(status);
            call.fail(GrpcFailures.ofStatus(status));
          } else if (responses.isEmpty()) {
            call.fail(AttemptFailure.of(Reason.PROTOCOL, "the server sent no response"));
          } else {
            call.complete(responses);
          }
        });
    expireInTime(call);
  }

  private void expireInTime(Attempt<?, ?> call) {
    long now = System.nanoTime();
    if (call.checkExpiry(now)) {
      if (isUnary && isBalanced() && call.hasStalled()) {
        // The failed probe may have met the same server, and so would many further unary calls.
        retireChannels();
        useChannels();
      }
      call.expire();
    } else {
      delays.runUnlessDone(
          call, Duration.ofNanos(call.expiresAt() - now), () -> expireInTime(call));
    }
  }

  /** Handles the header of a reply. */
  void onReply(ReplyHeader header) {
    servers.record(header.getServerId(), header.getRole() != Role.ROLE_LOOKING);
    manager.onReply(this, header);
  }

  /** Handles the header of a message that does not show that the server can serve. */
  void onError(ReplyHeader header) {
    servers.record(header.getServerId(), /* isServing= */ false);
    manager.onError(header);
  }

  /** Handles the status with which an RPC has failed. */
  void onError(Throwable status) {
    onError(GrpcFailures.headerOf(status));
  }

  ServersBehind servers() {
    return servers;
  }

  /**
   * Handles that a server has stalled. If the connection has stayed open, ends the resumable
   * streams and the Channels of that server: a quiet one would notice the fault only much later.
   *
   * <p>{@code UNAVAILABLE} is no reason for this. A healthy follower replies so during an election,
   * and the proxy could pass the successors of its streams to the leader that hangs.
   */
  void endStreamsOf(int serverId) {
    if (!isOpen()) {
      return;
    }
    var failure = new Failure(Reason.CONNECTION_LOST, "the server has stalled on another stream");
    for (ResumableStream stream : servers.takeStreamsOf(serverId)) {
      // Not in this thread: it can hold the lock of one watch, and each other watch takes its own.
      delays.executor().execute(() -> stream.abandon(failure));
    }
    if (serverId != 0 && isBalanced()) {
      var ofCalls = new AttemptFailure(failure, true);
      for (ChannelLane lane : lanes.values()) {
        delays.executor().execute(() -> lane.leaveServer(serverId, ofCalls));
      }
    }
  }

  /** Whether a proxy passes the streams to different servers. */
  boolean isBalanced() {
    return servers.isBalanced();
  }

  /** Whether a new stream can reach a server that has served within this time. */
  boolean hasOtherServer(Duration within) {
    return servers.hasOther(within) && isOpen();
  }

  /** Whether the connection takes new streams. */
  boolean isOpen() {
    return channel.isOpen();
  }

  /** Lets the Channels end. A connection that takes no new streams then closes. */
  void retireChannels() {
    lanes.values().forEach(ChannelLane::retire);
  }

  /** Ends all calls and streams on the connection. */
  void close() {
    channel.close();
  }
}
