package io.github.quorate.client.internal;

import io.github.quorate.client.internal.proto.CommonProto;
import io.github.quorate.client.internal.proto.CommonProto.ErrorReason;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.SessionProto.ChannelItem;
import io.github.quorate.client.internal.proto.SessionProto.ChannelOperation;
import io.github.quorate.client.internal.proto.SessionProto.ChannelReply;
import io.github.quorate.client.internal.proto.SessionProto.ChannelRequest;
import io.github.quorate.client.internal.proto.SessionProto.ChannelResponse;
import io.github.quorate.client.internal.proto.SessionServiceGrpc;
import io.github.quorate.client.internal.proto.ZnodeProto.CreateResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.GetResponse;
import io.grpc.BindableService;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** The Channels of a {@link FakeServer}. By default, the test replies to each operation. */
final class FakeChannels implements BindableService {
  /** The path in replies to creations. Unary replies have another one. */
  static final String PATH = "/channel";

  final AtomicInteger opened = new AtomicInteger();

  /** Size of the largest stream's requests, as a proxy counts it. */
  final AtomicLong bytesMax = new AtomicLong();

  volatile Consumer<Stream> onProbe = Stream::confirm;

  volatile BiConsumer<Stream, ChannelOperation> onOperation = Stream::succeed;

  /** Whether {@link #onOperation} replies. Streams and operations are then not recorded. */
  volatile boolean isAutomatic;

  /** Whether responses have the header of a proxy. */
  volatile boolean isProxied;

  /** Whether streams read nothing after the probe. */
  volatile boolean isDeaf;

  volatile ReplyHeader header = FakeServer.HEADER;

  private final BlockingQueue<Stream> streams = new LinkedBlockingQueue<>();

  static FakeChannels automatic() {
    var channels = new FakeChannels();
    channels.isAutomatic = true;
    return channels;
  }

  /** Waits for the next stream with a probe. */
  Stream next() throws InterruptedException {
    return streams.take();
  }

  @Override
  public ServerServiceDefinition bindService() {
    return ServerServiceDefinition.builder(SessionServiceGrpc.SERVICE_NAME)
        .addMethod(SessionServiceGrpc.getChannelMethod(), Stream::new)
        .build();
  }

  /** The server's end of a Channel. */
  final class Stream extends ServerCall.Listener<ChannelRequest> {
    final String authorization;
    final List<ChannelRequest> messages = new CopyOnWriteArrayList<>();

    /** Is complete when the client has sent its last message. */
    final CompletableFuture<Void> closed = new CompletableFuture<>();

    private final ServerCall<ChannelRequest, ChannelResponse> call;
    private final BlockingQueue<ChannelOperation> operations = new LinkedBlockingQueue<>();
    private long bytes;

    private Stream(ServerCall<ChannelRequest, ChannelResponse> call, Metadata headers) {
      this.call = call;
      this.authorization = headers.get(key("authorization"));
      opened.incrementAndGet();
      call.request(isDeaf ? 1 : Integer.MAX_VALUE);
    }

    private static Metadata.Key<String> key(String name) {
      return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
    }

    /** Waits for the next operation after the probe. */
    ChannelOperation next() throws InterruptedException {
      return operations.take();
    }

    /** Replies to the probe. */
    synchronized void confirm() {
      var headers = new Metadata();
      if (isProxied) {
        headers.put(key("server"), "nginx");
      }
      call.sendHeaders(headers);
      fail(ChannelOperation.getDefaultInstance(), ErrorReason.ERROR_REASON_BAD_ARGUMENTS);
    }

    void succeed(ChannelOperation operation) {
      ChannelReply.Builder reply = ChannelReply.newBuilder().setId(operation.getId());
      send(
          operation.hasGet()
              ? reply.setGet(GetResponse.getDefaultInstance())
              : reply.setCreate(CreateResponse.newBuilder().setPath(PATH)));
    }

    void fail(ChannelOperation operation, ErrorReason reason) {
      var error = CommonProto.Error.newBuilder().setReason(reason);
      send(ChannelReply.newBuilder().setId(operation.getId()).setError(error));
    }

    synchronized void send(ChannelReply.Builder reply) {
      var item = ChannelItem.newBuilder().setReply(reply);
      call.sendMessage(ChannelResponse.newBuilder().setHeader(header).addItems(item).build());
    }

    /** Ends the stream as a proxy does: without an {@code ErrorInfo}. */
    synchronized void cut(Status status) {
      call.close(status, new Metadata());
    }

    /** Ends the stream as a server does. */
    synchronized void end(Status.Code code, com.google.rpc.ErrorInfo.Builder info) {
      var status = GrpcFailuresTest.status(code, info.build());
      call.close(status.getStatus(), status.getTrailers());
    }

    @Override
    public void onMessage(ChannelRequest message) {
      boolean isProbe = bytes == 0;
      bytes += 5 + message.getSerializedSize();
      bytesMax.accumulateAndGet(bytes, Math::max);
      if (!isAutomatic) {
        messages.add(message);
      }
      if (isProbe) {
        onProbe.accept(this);
        if (!isAutomatic) {
          streams.add(this);
        }
      } else {
        message
            .getOperationsList()
            .forEach(isAutomatic ? each -> onOperation.accept(this, each) : operations::add);
      }
    }

    @Override
    public void onHalfClose() {
      closed.complete(null);
      cut(Status.OK);
    }
  }
}
