package io.github.quorate.client.internal;

import io.github.quorate.client.Failure;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreate;
import io.github.quorate.client.internal.proto.WatchProto.WatchRequest;
import io.github.quorate.client.internal.proto.WatchProto.WatchResponse;
import io.github.quorate.client.internal.proto.WatchServiceGrpc;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientResponseObserver;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** One RPC of a {@link WatchStream}. Reads the server's messages one by one. */
final class WatchRpc
    implements ClientResponseObserver<WatchRequest, WatchResponse>, ResumableStream {
  /** Default interval at which servers send progress if there are no events. */
  private static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(10);

  /** The client leaves a server that sends nothing for this time. */
  private static final Duration SILENCE_MAX = PROGRESS_INTERVAL.multipliedBy(3);

  private final WatchStream watch;
  private final Transport transport;
  private final Credentials credentials;
  private final Connection connection;
  private @Nullable Token token;
  private @Nullable ClientCallStreamObserver<WatchRequest> requests;
  private volatile int serverId;
  private boolean hasReplied;
  private boolean isReading = true;
  private long readingSince = System.nanoTime();

  /** Set when the RPC has failed. The watch may still wait for a new token then. */
  private boolean hasFailed;

  WatchRpc(WatchStream watch, Transport transport, Connection connection) {
    this.watch = watch;
    this.transport = transport;
    this.credentials = transport.settings().credentials();
    this.connection = connection;
  }

  Connection connection() {
    return connection;
  }

  void start(WatchCreate create) {
    token = credentials.token();
    connection.servers().add(this);
    WatchServiceGrpc.newStub(credentials.authorize(connection, token)).watch(this);
    send(WatchRequest.newBuilder().setCreate(create));
    checkSilence(transport.settings().stallTimeout());
  }

  @Override
  public void beforeStart(ClientCallStreamObserver<WatchRequest> stream) {
    requests = stream;
    stream.disableAutoRequestWithInitial(1);
  }

  private void send(WatchRequest.Builder request) {
    if (requests != null) {
      requests.onNext(request.build());
    }
  }

  /** Reads the next message, unless the RPC is already reading. */
  synchronized void read() {
    if (!isReading && requests != null) {
      isReading = true;
      readingSince = System.nanoTime();
      requests.request(1);
    }
  }

  /** Sends a newer token, so that the RPC continues when the previous one expires. */
  void renewToken() {
    Token newest = credentials.token();
    if (newest != null && !newest.equals(token)) {
      token = newest;
      send(WatchRequest.newBuilder().setToken(newest.text()));
    }
  }

  @Override
  public int serverId() {
    return serverId;
  }

  @Override
  public void abandon(Failure failure) {
    watch.onAbandoned(this, failure);
  }

  void close() {
    connection.servers().remove(this);
    if (requests != null) {
      requests.cancel("the watch was closed, or continues on another stream", null);
    }
  }

  @Override
  public void onNext(WatchResponse message) {
    serverId = message.getHeader().getServerId();
    synchronized (this) {
      hasReplied = true;
      isReading = false;
    }
    watch.onMessage(this, message);
  }

  @Override
  public void onError(Throwable cause) {
    synchronized (this) {
      hasFailed = true;
    }
    Failure failure = GrpcFailures.ofStatus(cause).failure();
    CompletableFuture<Boolean> hasNewToken = awaitNewToken(failure.reason());
    hasNewToken.whenComplete(
        (isNew, problem) -> watch.onFailure(this, failure, problem == null && isNew));
  }

  /**
   * Waits for a new token if the server has rejected the last one. Returns whether the next RPC can
   * succeed because it begins with another token.
   */
  private CompletableFuture<Boolean> awaitNewToken(Reason reason) {
    Token rejected = token;
    if (reason == Reason.AUTH_FAILED && rejected != null) {
      // Not in this thread: the token function can block for ever.
      return credentials.awaitOtherToken(rejected, transport.executor());
    }
    return CompletableFuture.completedFuture(false);
  }

  @Override
  public void onCompleted() {
    Failure failure = new Failure(Reason.CONNECTION_LOST, "the server ended the stream");
    watch.onFailure(this, failure, /* hasNewToken= */ false);
  }

  private void checkSilence(Duration delay) {
    transport
        .delays()
        .run(
            delay,
            () -> {
              Duration remaining = timeToSilence();
              if (remaining.isNegative()) {
                Failure failure = new Failure(Reason.TIMEOUT, "the server sent nothing");
                watch.onFailure(this, failure, /* hasNewToken= */ false);
              } else if (watch.isOn(this)) {
                checkSilence(remaining);
              }
            });
  }

  /** The server is not silent while the listener keeps the RPC from reading. */
  private synchronized Duration timeToSilence() {
    if (hasFailed || !isReading) {
      return SILENCE_MAX;
    }
    Duration limit = hasReplied ? SILENCE_MAX : transport.settings().stallTimeout();
    return connection.transfers().timeToStall(readingSince, limit);
  }
}
