package io.github.quorate.client.internal;

import io.github.quorate.client.internal.http2.Http2Connection;
import io.grpc.Channel;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/**
 * The first call on each connection. The kernel accepts connections even if the server's process
 * hangs: only a reply shows that the server works.
 */
final class ServerProbe {
  private static final MethodDescriptor<byte[], byte[]> HEALTH_CHECK =
      MethodDescriptor.<byte[], byte[]>newBuilder()
          .setFullMethodName("grpc.health.v1.Health/Check")
          .setType(MethodDescriptor.MethodType.SERVER_STREAMING)
          .setRequestMarshaller(new BytesMarshaller())
          .setResponseMarshaller(new BytesMarshaller())
          .build();

  private ServerProbe() {}

  /**
   * Makes the call. The future fails if the server cannot be used.
   *
   * @param timeout time limit for the server. The caller needs a timer of its own
   */
  static CompletableFuture<Void> run(Channel channel, Duration timeout) {
    return send(channel, timeout)
        .handle(
            (done, failure) -> {
              if (failure != null) {
                if (Unexpected.findError(failure).isPresent()) {
                  throw Unexpected.toException(failure);
                }
                check(Status.fromThrowable(failure));
              }
              return null;
            });
  }

  /**
   * Tells whether the other end responds to a health check in time, with any status. A connection
   * that takes no new streams ends the check by itself, which is no response.
   */
  static CompletableFuture<Boolean> responds(
      Http2Connection channel, Duration timeout, Delays delays) {
    CompletableFuture<Void> end = send(channel, timeout);
    delays.runUnlessDone(end, timeout, () -> end.cancel(true));
    return end.handle((done, failure) -> !end.isCancelled() && channel.isOpen());
  }

  private static CompletableFuture<Void> send(Channel channel, Duration timeout) {
    return UnaryCall.send(channel, HEALTH_CHECK, new byte[0], timeout, reply -> {});
  }

  private static void check(Status status) {
    switch (status.getCode()) {
      case UNAVAILABLE, DEADLINE_EXCEEDED, CANCELLED, UNKNOWN, INTERNAL ->
          throw ConnectException.of(status);
      default -> {
        // Any other status is a reply, such as that of a proxy that does not pass health checks on.
      }
    }
  }

  /** Passes encoded messages on. */
  static final class BytesMarshaller implements MethodDescriptor.Marshaller<byte[]> {
    @Override
    public InputStream stream(byte[] message) {
      return new ByteArrayInputStream(message);
    }

    @Override
    public byte[] parse(InputStream stream) {
      try {
        return stream.readAllBytes();
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }
}
