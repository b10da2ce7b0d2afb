package io.github.quorate.client.internal.http2;

import static io.github.quorate.client.internal.http2.FakePeer.message;
import static io.github.quorate.client.internal.http2.FakePeer.number;

import io.github.quorate.client.internal.http2.FakePeer.Frame;
import java.io.ByteArrayOutputStream;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;

/** Makes a valid response with frames of every kind, and damages it at random. */
final class ResponseFuzzer {
  private static final int[] EDGES = {0, 1, 2, 3, 5, 0x7f, 0x80, 0xff, -1};

  private final Random random;

  ResponseFuzzer(long seed) {
    random = new Random(seed);
  }

  /** Stream 1 gets two messages, 3 an error, 5 a reset, and 7 is not processed. */
  static List<Frame> validResponse() {
    HexFormat hex = HexFormat.of();
    // A size of the table, the status 200 from the table, and a content type in Huffman's code.
    byte[] headers = hex.parseHex("20885f8b1d75d0620d263d4c4d6564");
    byte[] error =
        join(
            Hpack.encode(Map.of("grpc-status", "5")),
            Hpack.encode(Map.of("grpc-message", "%C3%A4")),
            Hpack.encode(Map.of("grpc-status-details-bin", "CAU")));
    byte[] message = message(3);
    int ends = Frames.FLAG_END_HEADERS | Frames.FLAG_END_STREAM;
    return List.of(
        new Frame(Frames.SETTINGS, 0, 0, hex.parseHex("0003000000320004000003e8")),
        new Frame(
            Frames.HEADERS,
            Frames.FLAG_PADDED | Frames.FLAG_PRIORITY,
            1,
            join(hex.parseHex("020000000000"), Arrays.copyOf(headers, 7), new byte[2])),
        new Frame(Frames.CONTINUATION, Frames.FLAG_END_HEADERS, 1, from(headers, 7)),
        new Frame(Frames.DATA, 0, 1, join(message, Arrays.copyOf(message, 3))),
        new Frame(Frames.PING, 0, 0, new byte[8]),
        new Frame(Frames.WINDOW_UPDATE, 0, 1, number(1000)),
        new Frame(Frames.WINDOW_UPDATE, 0, 0, number(1000)),
        new Frame(Frames.HEADERS, ends, 3, error),
        new Frame(Frames.RST_STREAM, 0, 5, number(Frames.ERROR_CANCEL)),
        new Frame(Frames.GOAWAY, 0, 0, join(number(5), number(0))),
        new Frame(
            Frames.DATA,
            Frames.FLAG_PADDED,
            1,
            join(new byte[] {1}, from(message, 3), new byte[1])),
        new Frame(Frames.HEADERS, ends, 1, Hpack.encode(Map.of("grpc-status", "0"))));
  }

  static byte[] encode(List<Frame> frames) {
    return join(
        frames.stream()
            .map(one -> FakePeer.frame(one.type(), one.flags(), one.streamId(), one.payload()))
            .toArray(byte[][]::new));
  }

  /** Mostly changes whole frames, so that the client reads beyond their heads. */
  byte[] damagedResponse() {
    List<Frame> frames = new ArrayList<>(validResponse());
    for (int count = random.nextInt(1, 4); count > 0; count--) {
      int index = random.nextInt(frames.size());
      switch (random.nextInt(8)) {
        case 0 -> frames.remove(index);
        case 1 -> frames.add(random.nextInt(frames.size()), frames.get(index));
        default -> frames.set(index, damage(frames.get(index)));
      }
    }
    return random.nextInt(8) == 0 ? damage(encode(frames)) : encode(frames);
  }

  private Frame damage(Frame frame) {
    int part = random.nextInt(6);
    return new Frame(
        part == 0 ? random.nextInt(11) : frame.type(),
        part == 1 ? frame.flags() ^ (1 << random.nextInt(6)) : frame.flags(),
        part == 2 ? edge() : frame.streamId(),
        part > 2 ? damage(frame.payload()) : frame.payload());
  }

  private byte[] damage(byte[] bytes) {
    var added = new byte[random.nextInt(5)];
    for (int index = 0; index < added.length; index++) {
      added[index] = (byte) (random.nextBoolean() ? edge() : random.nextInt());
    }
    int start = random.nextInt(bytes.length + 1);
    int[] removed = {0, 1, added.length, bytes.length};
    int end = Math.min(start + removed[random.nextInt(removed.length)], bytes.length);
    return join(Arrays.copyOf(bytes, start), added, from(bytes, end));
  }

  private int edge() {
    return EDGES[random.nextInt(EDGES.length)];
  }

  private static byte[] from(byte[] bytes, int start) {
    return Arrays.copyOfRange(bytes, start, bytes.length);
  }

  private static byte[] join(byte[]... parts) {
    var joined = new ByteArrayOutputStream();
    Arrays.stream(parts).forEach(joined::writeBytes);
    return joined.toByteArray();
  }
}
