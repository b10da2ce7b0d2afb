package io.github.quorate.client.internal.http2;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The server's end of a connection, whose frames the test sends and receives. */
final class FakePeer implements AutoCloseable {
  private static final int PREFACE_BYTES = 24;

  record Frame(int type, int flags, int streamId, byte[] payload) {}

  private final Socket socket;
  private final DataInputStream input;

  FakePeer(Socket socket) throws IOException {
    this.socket = socket;
    this.input = new DataInputStream(socket.getInputStream());
    socket.setTcpNoDelay(true);
    input.skipNBytes(PREFACE_BYTES);
  }

  static byte[] number(int number) {
    return ByteBuffer.allocate(Integer.BYTES).putInt(number).array();
  }

  /** Returns a message of gRPC that consists of zeros. */
  static byte[] message(int length) {
    return ByteBuffer.allocate(Deframer.PREFIX_BYTES + length).putInt(1, length).array();
  }

  static byte[] frame(int type, int flags, int streamId, byte[] payload) {
    ByteBuffer frame = ByteBuffer.allocate(Frames.HEADER_BYTES + payload.length);
    return frame
        .putInt(payload.length << 8 | type)
        .put((byte) flags)
        .putInt(streamId)
        .put(payload)
        .array();
  }

  static byte[] headers(String status) {
    Map<String, String> headers = new LinkedHashMap<>(Map.of(":status", status));
    headers.put("content-type", "application/grpc");
    return Hpack.encode(headers);
  }

  void send(byte[] bytes) throws IOException {
    socket.getOutputStream().write(bytes);
  }

  void send(int type, int flags, int streamId, byte[] payload) throws IOException {
    send(frame(type, flags, streamId, payload));
  }

  void sendSetting(short setting, int value) throws IOException {
    send(Frames.SETTINGS, 0, 0, ByteBuffer.allocate(6).putShort(setting).putInt(value).array());
  }

  void sendHeaders(int streamId) throws IOException {
    send(Frames.HEADERS, Frames.FLAG_END_HEADERS, streamId, headers("200"));
  }

  void sendStatus(int streamId, int code) throws IOException {
    byte[] block = Hpack.encode(Map.of("grpc-status", "" + code, "grpc-message", "a+%C3%A4"));
    send(Frames.HEADERS, Frames.FLAG_END_HEADERS | Frames.FLAG_END_STREAM, streamId, block);
  }

  Frame receive() throws IOException {
    int lengthAndType = input.readInt();
    return new Frame(
        lengthAndType & 0xff,
        input.readUnsignedByte(),
        input.readInt(),
        input.readNBytes(lengthAndType >>> 8));
  }

  /** Returns the frames of a type that the client sends until it has answered a ping. */
  List<Frame> receiveAll(int type) throws IOException {
    List<Frame> frames = new ArrayList<>();
    // Replies to pings precede data that the client has not framed yet, so one ping is too few.
    for (int pings = 0; pings < 2; pings++) {
      send(Frames.PING, 0, 0, new byte[8]);
      for (Frame frame = receive(); frame.type != Frames.PING; frame = receive()) {
        frames.add(frame);
      }
    }
    return frames.stream().filter(frame -> frame.type == type).toList();
  }

  void endOutput() throws IOException {
    socket.shutdownOutput();
  }

  void awaitClose() throws IOException {
    input.readAllBytes();
  }

  @Override
  public void close() throws IOException {
    socket.close();
  }
}
