package io.github.quorate.client;

import static java.nio.charset.StandardCharsets.UTF_16BE;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads files that people save, also on Windows: with a byte order mark, or in UTF-16. */
final class TextFile {
  /** Far more than any bundle of certificates, so that a wrong file does not fill the memory. */
  private static final int BYTES_MAX = 16 << 20;

  private TextFile() {}

  static String read(Path file) throws IOException {
    try (InputStream input = Files.newInputStream(file)) {
      byte[] bytes = input.readNBytes(BYTES_MAX);
      return new String(bytes, charset(bytes)).replaceFirst("^\uFEFF", "");
    }
  }

  /** Without a mark, the zero byte in the first character shows UTF-16. */
  private static Charset charset(byte[] bytes) {
    if (bytes.length < 2) {
      return UTF_8;
    }
    if (bytes[0] == (byte) 0xff || bytes[1] == 0) {
      return UTF_16LE;
    }
    return bytes[0] == (byte) 0xfe || bytes[0] == 0 ? UTF_16BE : UTF_8;
  }
}
