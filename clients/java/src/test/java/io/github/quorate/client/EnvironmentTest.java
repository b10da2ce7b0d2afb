package io.github.quorate.client;

import static java.nio.charset.StandardCharsets.UTF_16BE;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EnvironmentTest {
  @TempDir Path directory;

  @Test
  void errorsNameTheVariableAndNoSecret() throws IOException {
    String file = Files.writeString(directory.resolve("file"), "secret").toString();
    Map.of(
            "SERVER",
            "a:1,b",
            "CA",
            "secret",
            "CERT",
            file,
            "KEY",
            file,
            "PASSWORD_FILE",
            file,
            "TOKEN_FILE",
            "secret",
            "TOKEN",
            "Bearer secret",
            "TENANT",
            "a b")
        .forEach(
            (name, value) -> {
              var builder = QuorateClient.builder().fromEnv(Map.of("QUORATE_" + name, value));
              String text =
                  assertThrows(IllegalArgumentException.class, builder::build).getMessage();
              assertTrue(text.contains("QUORATE_" + name) && !text.contains("secret"), text);
            });
  }

  @Test
  void optionsWinAndEmptyVariablesAreUnset() {
    var variables =
        Map.of(
            "QUORATE_SERVER",
            "?",
            "QUORATE_PASSWORD_FILE",
            "?",
            "QUORATE_CERT",
            "",
            "QUORATE_TENANT",
            "");
    QuorateClient.builder().token("t").fromEnv(variables).addresses("a:1").build().close();
  }

  @Test
  void tokenFileCanComeFromWindows() throws IOException {
    Path file = directory.resolve("token");
    var variables = Map.of("QUORATE_TOKEN_FILE", file.toString(), "QUORATE_TOKEN", "other");
    Files.writeString(file, "abc\r\n");
    assertEquals("abc", new Environment(variables).token().get());
    for (Charset charset : List.of(UTF_8, UTF_16LE, UTF_16BE)) {
      Files.writeString(file, "\uFEFFabc\r\n", charset);
      assertEquals("abc", new Environment(variables).token().get());
    }
  }

  @Test
  void fileWithAZeroByteIsRefused() throws IOException {
    Path file = directory.resolve("file");
    for (byte[] content :
        List.of(
            "me:secret".getBytes(UTF_16LE),
            "me:secret".getBytes(UTF_16BE),
            "me:secret\0".getBytes(UTF_8),
            "\uFEFFme:secret\0".getBytes(UTF_16BE),
            "\uFEFFme:secret".getBytes(Charset.forName("UTF-32LE")))) {
      Files.write(file, content);
      var builder =
          QuorateClient.builder().fromEnv(Map.of("QUORATE_PASSWORD_FILE", file.toString()));
      for (Exception error :
          List.of(
              assertThrows(IllegalArgumentException.class, builder::build),
              assertThrows(QuorateException.class, new TokenFile(file, "the token file")::get),
              assertThrows(IOException.class, Tls.ca(file)::read))) {
        String text = error.getMessage();
        assertTrue(text.endsWith("save the file as UTF-8") && !text.contains("secret"), text);
      }
    }
  }
}
