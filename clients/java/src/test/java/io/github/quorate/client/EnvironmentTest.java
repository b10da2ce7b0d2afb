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
    for (Charset charset : List.of(UTF_8, UTF_16LE, UTF_16BE)) {
      for (String mark : List.of("", "\uFEFF")) {
        Files.writeString(file, mark + "abc\r\n", charset);
        var variables = Map.of("QUORATE_TOKEN_FILE", file.toString(), "QUORATE_TOKEN", "other");
        assertEquals("abc", new Environment(variables).token().get());
      }
    }
  }
}
