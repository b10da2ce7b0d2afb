package io.github.quorate.client.internal.http2;

import io.grpc.Status;
import io.grpc.StatusException;
import java.nio.ByteBuffer;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/** Finds the messages of gRPC in the bytes of a stream. */
final class Deframer {
  /** Before each message: whether it is compressed, and its length. */
  static final int PREFIX_BYTES = 5;

  /** The limit of all client libraries. */
  private static final int MESSAGE_BYTES_MAX = 64 * 1024 * 1024;

  private final ByteBuffer prefix = ByteBuffer.allocate(PREFIX_BYTES);

  /** Null until the prefix is complete. */
  private @Nullable ByteBuffer message;

  /** Takes bytes, and adds each message that they complete to a queue. */
  void add(ByteBuffer bytes, Queue<byte[]> messages) throws StatusException {
    while (bytes.hasRemaining()) {
      if (message == null && fill(prefix, bytes)) {
        message = ByteBuffer.allocate(length());
      }
      if (message != null && fill(message, bytes)) {
        messages.add(message.array());
        message = null;
        prefix.clear();
      }
    }
  }

  boolean isWithinMessage() {
    return prefix.position() > 0;
  }

  private int length() throws StatusException {
    if (prefix.get(0) != 0) {
      throw Status.INTERNAL.withDescription("the response is compressed").asException();
    }
    long length = Integer.toUnsignedLong(prefix.getInt(1));
    if (length > MESSAGE_BYTES_MAX) {
      throw Status.RESOURCE_EXHAUSTED
          .withDescription("the response has " + length + " bytes, more than 64 MiB")
          .asException();
    }
    return (int) length;
  }

  /** Moves as many bytes as fit. Returns whether the target is full. */
  private static boolean fill(ByteBuffer target, ByteBuffer source) {
    int length = Math.min(target.remaining(), source.remaining());
    target.put(source.slice(source.position(), length));
    source.position(source.position() + length);
    return !target.hasRemaining();
  }
}
