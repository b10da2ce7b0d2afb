package io.github.quorate.client.internal;

import io.github.quorate.client.internal.proto.SessionProto.ChannelOperation;
import io.github.quorate.client.internal.proto.SessionProto.ChannelRequest;
import io.github.quorate.client.internal.proto.SessionProto.ChannelResponse;
import io.github.quorate.client.internal.proto.SessionServiceGrpc;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * One stream of the RPC {@code Channel}. It calls its {@link ChannelLane} in the network thread,
 * which saves a hand-off for each reply. Only one thread at a time may start, send or close.
 */
final class ChannelStream extends ClientCall.Listener<ChannelResponse> {
  static final long PROBE_ID = 0;

  /** Maximum size of all requests through a proxy: by default, nginx ends a stream at 1 MiB. */
  static final long PROXIED_BYTES_MAX = 1_000_000;

  /** An operation without content, which every server rejects at once. */
  private static final ChannelRequest PROBE =
      ChannelRequest.newBuilder()
          .addOperations(ChannelOperation.newBuilder().setId(PROBE_ID))
          .build();

  /** Length of what gRPC sends before each message. */
  private static final int PREFIX_BYTES = 5;

  /** Time for the server to end a closed stream. A hanging server would keep it open for ever. */
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(2);

  /** Proxies add this header, and servers do not. */
  private static final Metadata.Key<String> SERVER =
      Metadata.Key.of("server", Metadata.ASCII_STRING_MARSHALLER);

  private final ChannelLane lane;
  private final @Nullable Token token;
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private volatile @Nullable ClientCall<ChannelRequest, ChannelResponse> rpc;
  private volatile boolean isProxied;
  private volatile int serverId;
  private long sentBytes;

  ChannelStream(ChannelLane lane, @Nullable Token token) {
    this.lane = lane;
    this.token = token;
  }

  @Nullable Token token() {
    return token;
  }

  /** Returns the server of the last message; 0 before the first one. */
  int serverId() {
    return serverId;
  }

  /** Opens the stream, and sends the probe. */
  void start(Channel channel) {
    rpc =
        channel.newCall(
            SessionServiceGrpc.getChannelMethod(), CallOptions.DEFAULT.withExecutor(Runnable::run));
    started().start(this, new Metadata());
    started().request(1);
    send(PROBE);
  }

  /** Whether flow control lets another message pass. */
  boolean isReady() {
    return started().isReady();
  }

  /** Returns how many more bytes the stream can carry. */
  long bytesLeft() {
    return isProxied ? PROXIED_BYTES_MAX - sentBytes : Long.MAX_VALUE;
  }

  /** Whether the stream takes a call of this size. Its first call can have any size. */
  boolean hasSpaceFor(int bytes) {
    return bytes <= bytesLeft() || sentBytes <= PREFIX_BYTES + PROBE.getSerializedSize();
  }

  void send(ChannelRequest message) {
    sentBytes += PREFIX_BYTES + message.getSerializedSize();
    started().sendMessage(message);
  }

  /** Ends the stream after its last message. */
  void close(Delays delays) {
    started().halfClose();
    delays.runUnlessDone(ended, CLOSE_TIMEOUT, this::cancel);
  }

  /** Ends the stream at once. */
  void cancel() {
    if (rpc != null) {
      rpc.cancel("the client left the stream", null);
    }
  }

  private ClientCall<ChannelRequest, ChannelResponse> started() {
    if (rpc == null) {
      throw new IllegalStateException("the stream was not started");
    }
    return rpc;
  }

  @Override
  public void onHeaders(Metadata headers) {
    isProxied = headers.containsKey(SERVER);
  }

  @Override
  public void onMessage(ChannelResponse message) {
    serverId = message.getHeader().getServerId();
    lane.onMessage(this, message);
    started().request(1);
  }

  @Override
  public void onReady() {
    lane.advance();
  }

  @Override
  public void onClose(Status status, Metadata trailers) {
    ended.complete(null);
    Status failure =
        status.isOk() ? Status.UNAVAILABLE.withDescription("the server ended the stream") : status;
    lane.onEnd(this, failure.asException(trailers));
  }
}
