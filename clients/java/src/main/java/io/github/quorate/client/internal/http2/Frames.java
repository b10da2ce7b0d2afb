package io.github.quorate.client.internal.http2;

/** The numbers of RFC 9113, and the limits that this client announces. */
final class Frames {
  static final int HEADER_BYTES = 9;

  /** The size that every peer accepts. The client neither sends nor allows larger frames. */
  static final int PAYLOAD_BYTES_MAX = 16 * 1024;

  /** Size of each window before the first setting or update. */
  static final int INITIAL_WINDOW = 65_535;

  /** Unread bytes of a stream that the client buffers. */
  static final int STREAM_WINDOW = 1024 * 1024;

  /** Bytes on their way for all streams. Unread streams do not use up this window. */
  static final int CONNECTION_WINDOW = 16 * STREAM_WINDOW;

  static final int DATA = 0;
  static final int HEADERS = 1;
  static final int RST_STREAM = 3;
  static final int SETTINGS = 4;
  static final int PUSH_PROMISE = 5;
  static final int PING = 6;
  static final int GOAWAY = 7;
  static final int WINDOW_UPDATE = 8;
  static final int CONTINUATION = 9;

  static final int FLAG_ACK = 0x1;
  static final int FLAG_END_STREAM = 0x1;
  static final int FLAG_END_HEADERS = 0x4;
  static final int FLAG_PADDED = 0x8;
  static final int FLAG_PRIORITY = 0x20;

  static final short SETTING_HEADER_TABLE_SIZE = 1;
  static final short SETTING_ENABLE_PUSH = 2;
  static final short SETTING_MAX_CONCURRENT_STREAMS = 3;
  static final short SETTING_INITIAL_WINDOW_SIZE = 4;

  static final int ERROR_REFUSED_STREAM = 7;
  static final int ERROR_CANCEL = 8;
  static final int ERROR_ENHANCE_YOUR_CALM = 11;

  private Frames() {}
}
