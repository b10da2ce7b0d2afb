package io.github.quorate.client;

import io.github.quorate.client.internal.Address;
import io.github.quorate.client.internal.Credentials;
import io.github.quorate.client.internal.Token;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The settings in the variables of the command line. Each is null if its variables are unset. */
final class Environment {
  private final Map<String, String> variables;

  Environment(Map<String, String> variables) {
    this.variables = variables;
  }

  @Nullable List<String> addresses() {
    return read(
        "QUORATE_SERVER",
        text -> {
          List<String> addresses =
              Stream.of(text.split(","))
                  .map(String::strip)
                  .filter(each -> !each.isEmpty())
                  .toList();
          if (addresses.isEmpty()) {
            throw new IllegalArgumentException("it has no address: write host:port");
          }
          addresses.forEach(each -> Address.parse(each, /* encryptedByDefault= */ false));
          return addresses;
        });
  }

  @Nullable Tls tls() {
    Path ca = read("QUORATE_CA", Environment::readable);
    Path certificate = read("QUORATE_CERT", Environment::readable);
    Path key = read("QUORATE_KEY", Environment::readable);
    String name = read("QUORATE_SERVER_NAME", text -> text);
    Tls tls = ca == null ? Tls.systemTrust() : Tls.ca(ca);
    if (certificate != null && key != null) {
      tls = tls.certificate(certificate, key);
    } else if (certificate != null || key != null) {
      throw new IllegalArgumentException("set both QUORATE_CERT and QUORATE_KEY, or neither");
    }
    if (name != null) {
      return tls.serverName(name);
    }
    return ca == null && key == null ? null : tls;
  }

  @Nullable Supplier<String> token() {
    Supplier<String> password = read("QUORATE_PASSWORD_FILE", Environment::password);
    if (password != null) {
      return password;
    }
    Path file = read("QUORATE_TOKEN_FILE", Environment::readable);
    if (file != null) {
      return new TokenFile(file, "QUORATE_TOKEN_FILE");
    }
    Token token = read("QUORATE_TOKEN", Token::parse);
    return token == null ? null : token::text;
  }

  @Nullable String tenant() {
    return read("QUORATE_TENANT", Credentials::checkTenant);
  }

  private <T> @Nullable T read(String name, Function<String, T> parse) {
    String text = variables.getOrDefault(name, "");
    try {
      return text.isEmpty() ? null : parse.apply(text);
    } catch (IllegalArgumentException | QuorateException | UncheckedIOException e) {
      throw new IllegalArgumentException(name + ": " + e.getMessage(), e);
    }
  }

  /** The error omits the value, which may be the secret itself in place of its file. */
  private static Path readable(String text) {
    Path file = Path.of(text);
    if (!Files.isReadable(file) || Files.isDirectory(file)) {
      throw new IllegalArgumentException("it must be the path of a file that you may read");
    }
    return file;
  }

  private static Supplier<String> password(String file) {
    try {
      String text = TextFile.read(readable(file)).replaceFirst("[\r\n]+\\z", "");
      if (!text.contains(":")) {
        throw new IllegalArgumentException("the file must contain NAME:PASSWORD");
      }
      return new Credentials.Password(text);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
