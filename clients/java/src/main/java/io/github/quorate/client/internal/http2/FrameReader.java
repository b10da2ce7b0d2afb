package io.github.quorate.client.internal.http2;

import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/** Splits the bytes from a server into frames, removes padding, and joins blocks of headers. */
final class FrameReader {
  /** Servers keep headers below 8 KiB; the rest is for proxies. */
  private static final int HEADER_BLOCK_BYTES_MAX = 64 * 1024;

  /** Length of the priority in a frame with headers. */
  private static final int PRIORITY_BYTES = 5;

  /**
   * A frame. Its payload is valid until the next one is read.
   *
   * @param length includes the padding, as flow control does
   */
  record Frame(int type, int flags, int streamId, int length, ByteBuffer payload) {
    boolean has(int flag) {
      return (flags & flag) != 0;
    }
  }

  /** Has the bytes from {@code start} up to its position. */
  private final ByteBuffer buffer =
      ByteBuffer.allocate(Wire.READ_BYTES + Frames.HEADER_BYTES + Frames.PAYLOAD_BYTES_MAX);

  private int start;
  private boolean hasSettings;

  /** Bytes of the incomplete frame's payload that {@link #takeGrowingStream} has reported. */
  private int reportedBytes;

  /** The frame that began an unfinished block of headers. */
  private @Nullable Frame headers;

  private final ByteArrayOutputStream headerBlock = new ByteArrayOutputStream();

  /** Returns the buffer to which new bytes are added. All whole frames must have been taken. */
  ByteBuffer space() {
    buffer.limit(buffer.position()).position(start);
    start = 0;
    return buffer.compact();
  }

  /** Returns the failure for the end of the bytes. */
  IOException endOfInput() {
    return hasSettings || buffer.position() == 0
        ? new EOFException("the server closed the connection")
        : notHttp2();
  }

  private static ProtocolException notHttp2() {
    return new ProtocolException("the first frame was not SETTINGS");
  }

  /** Returns the next frame; null if it has not arrived yet. */
  @Nullable Frame next() throws ProtocolException {
    for (Frame frame = split(); frame != null; frame = split()) {
      boolean isExpected =
          headers == null
              ? frame.type != Frames.CONTINUATION
              : frame.type == Frames.CONTINUATION && frame.streamId == headers.streamId;
      if (!isExpected || frame.type == Frames.PUSH_PROMISE) {
        throw new ProtocolException("unexpected frame of the type " + frame.type);
      }
      if (headers == null && frame.type != Frames.HEADERS) {
        return frame;
      }
      Frame joined = join(headers == null ? frame : headers, frame);
      if (joined != null) {
        return joined;
      }
    }
    return null;
  }

  /**
   * Returns the id of the stream whose incomplete DATA frame has grown since the last call, or 0.
   * All whole frames must have been taken.
   */
  int takeGrowingStream() {
    int available = buffer.position() - start - Frames.HEADER_BYTES;
    if (available <= reportedBytes || buffer.get(start + 3) != Frames.DATA) {
      return 0;
    }
    reportedBytes = available;
    return buffer.getInt(start + 5) & Integer.MAX_VALUE;
  }

  private @Nullable Frame split() throws ProtocolException {
    int available = buffer.position() - start - Frames.HEADER_BYTES;
    if (available < 0) {
      return null;
    }
    int length = buffer.getInt(start) >>> Byte.SIZE;
    int type = Byte.toUnsignedInt(buffer.get(start + 3));
    if (!hasSettings && type != Frames.SETTINGS) {
      throw notHttp2();
    }
    hasSettings = true;
    if (length > Frames.PAYLOAD_BYTES_MAX) {
      throw new ProtocolException("a frame has " + length + " bytes");
    }
    if (available < length) {
      return null;
    }
    ByteBuffer payload = buffer.slice(start + Frames.HEADER_BYTES, length);
    var frame =
        new Frame(
            type,
            buffer.get(start + 4),
            buffer.getInt(start + 5) & Integer.MAX_VALUE,
            length,
            payload);
    start += Frames.HEADER_BYTES + length;
    reportedBytes = 0;
    if ((type == Frames.DATA || type == Frames.HEADERS) && frame.has(Frames.FLAG_PADDED)) {
      int padding = Byte.toUnsignedInt(payload.get());
      payload.limit(length - padding);
    }
    if (type == Frames.HEADERS && frame.has(Frames.FLAG_PRIORITY)) {
      payload.position(payload.position() + PRIORITY_BYTES);
    }
    return frame;
  }

  /** Adds a part to a block of headers. After the last part, returns one frame with the block. */
  private @Nullable Frame join(Frame first, Frame part) throws ProtocolException {
    if (headerBlock.size() + part.length > HEADER_BLOCK_BYTES_MAX) {
      throw new ProtocolException("the headers are too large");
    }
    var bytes = new byte[part.payload.remaining()];
    part.payload.get(bytes);
    headerBlock.writeBytes(bytes);
    if (!part.has(Frames.FLAG_END_HEADERS)) {
      headers = first;
      return null;
    }
    ByteBuffer block = ByteBuffer.wrap(headerBlock.toByteArray());
    headers = null;
    headerBlock.reset();
    return new Frame(Frames.HEADERS, first.flags, first.streamId, block.remaining(), block);
  }
}
