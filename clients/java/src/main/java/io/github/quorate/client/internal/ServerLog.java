package io.github.quorate.client.internal;

import java.util.List;
import java.util.regex.Pattern;

/** Lets the tests of this library fail if a server logs a panic or an internal error. */
public final class ServerLog {
  /** Set in {@code pom.xml}. The tests of programs that use the library are not checked. */
  public static final boolean IS_CHECKED = Boolean.getBoolean("quorate.checkServerLog");

  private static final Pattern FORBIDDEN =
      Pattern.compile("panicked at|ERROR.*(internal error|code=\"?INTERNAL)");

  private ServerLog() {}

  /** Fails if one of these lines of a standard error is forbidden. */
  public static void check(List<String> lines) {
    List<String> found = lines.stream().filter(FORBIDDEN.asPredicate()).toList();
    if (!found.isEmpty()) {
      throw new AssertionError(
          "a server has logged what must never happen:\n" + String.join("\n", found));
    }
  }
}
