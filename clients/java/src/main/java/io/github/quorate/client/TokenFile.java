package io.github.quorate.client;

import io.github.quorate.client.internal.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The token function for a file, which another program replaces before the token expires. */
final class TokenFile implements Supplier<String> {
  private final Path file;
  private final String nameInErrors;

  /** Opening a pipe again, such as that of {@code <(command)} in a shell, could block for ever. */
  private volatile @Nullable String fromPipe;

  TokenFile(Path file, String nameInErrors) {
    this.file = file;
    this.nameInErrors = nameInErrors;
  }

  @Override
  public String get() {
    if (fromPipe != null) {
      return fromPipe;
    }
    try {
      boolean isPipe = Files.readAttributes(file, BasicFileAttributes.class).isOther();
      String token = Token.parse(TextFile.read(file)).text();
      fromPipe = isPipe ? token : null;
      return token;
    } catch (IOException | QuorateException e) {
      Object why = e instanceof QuorateException known ? known.failure().message() : e;
      throw QuorateException.of(
          Reason.AUTH_FAILED, "cannot use %s %s: %s".formatted(nameInErrors, file, why));
    }
  }
}
