package io.github.quorate.client.internal.http2;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayOutputStream;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The encoding of headers (RFC 7541), without a dynamic table: the client's settings give that
 * table the size 0. Streams are long-lived, so compression would gain little.
 */
final class Hpack {
  /** The static table from index 1, as {@code name} or {@code name=value}. */
  private static final List<String> TABLE =
      List.of(
          """
          :authority;:method=GET;:method=POST;:path=/;:path=/index.html;:scheme=http;:scheme=https;\
          :status=200;:status=204;:status=206;:status=304;:status=400;:status=404;:status=500;\
          accept-charset;accept-encoding=gzip, deflate;accept-language;accept-ranges;accept;\
          access-control-allow-origin;age;allow;authorization;cache-control;content-disposition;\
          content-encoding;content-language;content-length;content-location;content-range;\
          content-type;cookie;date;etag;expect;expires;from;host;if-match;if-modified-since;\
          if-none-match;if-range;if-unmodified-since;last-modified;link;location;max-forwards;\
          proxy-authenticate;proxy-authorization;range;referer;refresh;retry-after;server;\
          set-cookie;strict-transport-security;transfer-encoding;user-agent;vary;via;\
          www-authenticate\
          """
              .split(";"));

  /** First byte of a header that has a literal name, and that no proxy may put in its table. */
  private static final int NEVER_INDEXED = 0x10;

  private Hpack() {}

  static byte[] encode(Map<String, String> headers) {
    var block = new ByteArrayOutputStream();
    headers.forEach(
        (name, value) -> {
          block.write(NEVER_INDEXED);
          writeText(block, name);
          writeText(block, value);
        });
    return block.toByteArray();
  }

  private static void writeText(ByteArrayOutputStream block, String text) {
    block.write(Math.min(text.length(), 0x7f));
    for (int rest = text.length() - 0x7f; rest >= 0; rest = rest < 0x80 ? -1 : rest >> 7) {
      block.write(rest < 0x80 ? rest : rest | 0x80);
    }
    block.writeBytes(text.getBytes(ISO_8859_1));
  }

  /** Returns the last value of each name. A truncated block causes a runtime exception. */
  static Map<String, String> decode(ByteBuffer block) throws ProtocolException {
    Map<String, String> headers = new LinkedHashMap<>();
    while (block.hasRemaining()) {
      int first = block.get(block.position());
      if ((first & 0x80) != 0) {
        String[] entry = entry(readNumber(block, 0x7f));
        headers.put(entry[0], entry.length > 1 ? entry[1] : "");
      } else if ((first & 0xe0) == 0x20) {
        // A new size of the dynamic table.
        readNumber(block, 0x1f);
      } else {
        int index = readNumber(block, (first & 0x40) != 0 ? 0x3f : 0x0f);
        headers.put(index == 0 ? readText(block) : entry(index)[0], readText(block));
      }
    }
    return headers;
  }

  private static String[] entry(int index) throws ProtocolException {
    if (index < 1 || index > TABLE.size()) {
      throw new ProtocolException("a header refers to the missing table entry " + index);
    }
    return TABLE.get(index - 1).split("=", 2);
  }

  /** Reads a number that begins in these bits of the next byte. */
  private static int readNumber(ByteBuffer block, int mask) throws ProtocolException {
    int number = block.get() & mask;
    boolean hasMore = number == mask;
    for (int shift = 0; hasMore; shift += 7) {
      if (shift > 21) {
        throw new ProtocolException("a number in a header is too large");
      }
      int next = block.get();
      number += (next & 0x7f) << shift;
      hasMore = (next & 0x80) != 0;
    }
    return number;
  }

  private static String readText(ByteBuffer block) throws ProtocolException {
    boolean isCompressed = (block.get(block.position()) & 0x80) != 0;
    int length = readNumber(block, 0x7f);
    ByteBuffer text = block.slice(block.position(), length);
    block.position(block.position() + length);
    return isCompressed ? Huffman.decode(text) : ISO_8859_1.decode(text).toString();
  }
}
