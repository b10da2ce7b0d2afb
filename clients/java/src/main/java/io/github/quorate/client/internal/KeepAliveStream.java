package io.github.quorate.client.internal;

import io.github.quorate.client.Failure;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.proto.CommonProto.SessionCredential;
import io.github.quorate.client.internal.proto.SessionProto.KeepAliveRequest;
import io.github.quorate.client.internal.proto.SessionProto.KeepAliveResponse;
import io.github.quorate.client.internal.proto.SessionServiceGrpc;
import io.grpc.Channel;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** A stream of keep-alives for one session, and their replies. */
final class KeepAliveStream
    implements StreamObserver<KeepAliveResponse>, ResumableStream, AutoCloseable {
  /** A reply, or the failure that ended the stream. */
  private record Item(@Nullable KeepAliveResponse reply, @Nullable QuorateException failure) {}

  private final BlockingQueue<Item> items = new LinkedBlockingQueue<>();
  private final ClientCallStreamObserver<KeepAliveRequest> requests;
  private volatile int serverId;
  private volatile boolean isAbandoned;

  KeepAliveStream(Channel channel) {
    this.requests =
        (ClientCallStreamObserver<KeepAliveRequest>)
            SessionServiceGrpc.newStub(channel).keepAlive(this);
  }

  /** Sends a keep-alive, with a newer token for the stream if there is one. */
  void send(SessionCredential session, @Nullable Token newerToken) {
    KeepAliveRequest.Builder request = KeepAliveRequest.newBuilder().setSession(session);
    if (newerToken != null) {
      request.setToken(newerToken.text());
    }
    requests.onNext(request.build());
  }

  /** Waits for a reply. Returns null if none arrives in time. */
  @Nullable KeepAliveResponse receive(Duration timeout) throws InterruptedException {
    Item item = items.poll(timeout.toNanos(), TimeUnit.NANOSECONDS);
    if (item == null) {
      return null;
    }
    if (item.failure != null) {
      throw item.failure;
    }
    return item.reply;
  }

  @Override
  public int serverId() {
    return serverId;
  }

  @Override
  public void abandon(Failure failure) {
    isAbandoned = true;
    items.add(new Item(null, QuorateException.of(failure)));
  }

  boolean isAbandoned() {
    return isAbandoned;
  }

  @Override
  public void onNext(KeepAliveResponse reply) {
    serverId = reply.getHeader().getServerId();
    items.add(new Item(reply, null));
  }

  @Override
  public void onError(Throwable cause) {
    items.add(new Item(null, QuorateException.of(GrpcFailures.ofStatus(cause).failure())));
  }

  @Override
  public void onCompleted() {
    items.add(
        new Item(null, QuorateException.of(Reason.CONNECTION_LOST, "the server ended the stream")));
  }

  /** Cancels the stream. Otherwise it would stay open if the server hangs. */
  @Override
  public void close() {
    requests.cancel("the client left the stream", null);
  }
}
