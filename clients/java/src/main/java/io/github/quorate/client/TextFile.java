package io.github.quorate.client;

import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads files that people save. They are UTF-8, or UTF-16 with a byte order mark. */
final class TextFile {
  /** Far more than any bundle of certificates, so that a wrong file does not fill the memory. */
  private static final int BYTES_MAX = 16 << 20;

  private TextFile() {}

  static String read(Path file) throws IOException {
    try (InputStream input = Files.newInputStream(file)) {
      byte[] bytes = input.readNBytes(BYTES_MAX);
      String text = new String(bytes, charset(bytes)).replaceFirst("^\uFEFF", "");
      if (text.contains("\0")) {
        // Probably UTF-16 without a mark. The content may be a secret, so the error omits it.
        throw new IOException("the file contains a zero byte: save the file as UTF-8");
      }
      return text;
    }
  }

  /** The decoder of UTF-16 takes the byte order from the mark. */
  private static Charset charset(byte[] bytes) {
    int mark = bytes.length < 2 ? 0 : ByteBuffer.wrap(bytes).getChar();
    return mark == 0xFEFF || mark == 0xFFFE ? UTF_16 : UTF_8;
  }
}
