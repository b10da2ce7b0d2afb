package io.github.quorate.client.internal.http2;

import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.Comparator;
import java.util.stream.IntStream;

/** Decodes the Huffman code of HPACK. The code is canonical, so its lengths define it. */
final class Huffman {
  /** Bits of each byte's code, then of the code for the end (RFC 7541, appendix B). */
  private static final int[] LENGTHS = {
    13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28,
    28, 28, 28, 28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5,
    6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
    7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5,
    6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23,
    23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20,
    22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22,
    22, 23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26,
    27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25,
    25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30
  };

  private static final int END = 256;

  /** The symbols in the order of their codes. */
  private static final int[] SYMBOLS =
      IntStream.range(0, LENGTHS.length)
          .boxed()
          .sorted(Comparator.comparing(symbol -> LENGTHS[symbol]))
          .mapToInt(symbol -> symbol)
          .toArray();

  /** Number of codes of each length. */
  private static final int[] COUNTS =
      IntStream.rangeClosed(0, LENGTHS[END])
          .map(bits -> (int) IntStream.of(LENGTHS).filter(length -> length == bits).count())
          .toArray();

  private Huffman() {}

  static String decode(ByteBuffer encoded) throws ProtocolException {
    var text = new StringBuilder();
    int length = 0;
    // Number of shorter codes, and the distance from the first code of this length.
    int shorter = 0;
    int offset = 0;
    while (encoded.hasRemaining()) {
      int next = encoded.get();
      for (int bit = Byte.SIZE - 1; bit >= 0; bit--) {
        offset = 2 * offset + ((next >> bit) & 1);
        int count = COUNTS[++length];
        if (offset >= count) {
          shorter += count;
          offset -= count;
        } else if (SYMBOLS[shorter + offset] == END) {
          throw new ProtocolException("a header contains the Huffman code for the end");
        } else {
          text.append((char) SYMBOLS[shorter + offset]);
          length = 0;
          shorter = 0;
          offset = 0;
        }
      }
    }
    return text.toString();
  }
}
