package io.github.quorate.client.internal.http2;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.nio.ByteBuffer;

/** The frames that the socket has not taken yet. Not thread-safe. */
final class FrameWriter {
  /** Streams add no frames above this size. Only replies to the peer's frames exceed it by much. */
  private static final int FULL_BYTES = 32 * 1024;

  /** Reached only with a peer that sends frames such as pings, and does not read their replies. */
  private static final int BYTES_MAX = 1024 * 1024;

  private static final byte[] PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(US_ASCII);

  /** Has the bytes up to its position. */
  private ByteBuffer buffer = ByteBuffer.allocate(4 * 1024);

  /** Begins with the preface and the settings of the client. */
  FrameWriter() {
    buffer.put(PREFACE);
    ByteBuffer settings = ByteBuffer.allocate(3 * (Short.BYTES + Integer.BYTES));
    settings.putShort(Frames.SETTING_HEADER_TABLE_SIZE).putInt(0);
    settings.putShort(Frames.SETTING_ENABLE_PUSH).putInt(0);
    settings.putShort(Frames.SETTING_INITIAL_WINDOW_SIZE).putInt(Frames.STREAM_WINDOW);
    add(Frames.SETTINGS, 0, 0, settings.flip(), settings.limit());
    addNumber(Frames.WINDOW_UPDATE, 0, Frames.CONNECTION_WINDOW - Frames.INITIAL_WINDOW);
  }

  boolean isFull() {
    return buffer.position() >= FULL_BYTES;
  }

  boolean isFlooded() {
    return buffer.position() >= BYTES_MAX;
  }

  /** Adds a frame with the next bytes of a payload. */
  void add(int type, int flags, int streamId, ByteBuffer payload, int length) {
    int needed = buffer.position() + Frames.HEADER_BYTES + length;
    if (needed > buffer.capacity()) {
      buffer = ByteBuffer.allocate(2 * needed).put(buffer.flip());
    }
    buffer.putInt(length << Byte.SIZE | type).put((byte) flags).putInt(streamId);
    buffer.put(buffer.position(), payload, payload.position(), length).position(needed);
    payload.position(payload.position() + length);
  }

  /** Adds a frame whose payload is one number. */
  void addNumber(int type, int streamId, int number) {
    add(type, 0, streamId, ByteBuffer.allocate(Integer.BYTES).putInt(0, number), Integer.BYTES);
  }

  void addHeaders(int streamId, ByteBuffer block) {
    for (int type = Frames.HEADERS; block.hasRemaining(); type = Frames.CONTINUATION) {
      int length = Math.min(block.remaining(), Frames.PAYLOAD_BYTES_MAX);
      add(type, length == block.remaining() ? Frames.FLAG_END_HEADERS : 0, streamId, block, length);
    }
  }

  /** Returns whether the socket has taken everything. */
  boolean writeTo(Wire wire) throws IOException {
    try {
      return wire.write(buffer.flip());
    } finally {
      buffer.compact();
    }
  }
}
