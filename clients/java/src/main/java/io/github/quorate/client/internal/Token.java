package io.github.quorate.client.internal;

import io.github.quorate.client.Failure;
import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;

/** A bearer token (RFC 6750), which authenticates the caller. */
public record Token(String text) {
  /** The servers' limit, in bytes. */
  private static final int LENGTH_MAX = 24 * 1024;

  /** Removes the white space around a token, and checks the token. */
  public static Token parse(String text) {
    // Editors on Windows put a byte order mark before the token.
    String token = (text.startsWith("\uFEFF") ? text.substring(1) : text).strip();
    if (token.isEmpty()) {
      throw refused("the token is empty");
    }
    if (token.length() > LENGTH_MAX) {
      throw refused("the token is longer than 24 KiB, which servers do not accept");
    }
    if (!token.chars().allMatch(character -> character > ' ' && character < 127)) {
      throw refused(
          "the token contains a space, or another character that no token has: give only the token,"
              + " without `Bearer`");
    }
    return new Token(token);
  }

  private static QuorateException refused(String message) {
    // The servers use the same name.
    String name = "TOKEN_REFUSED";
    return QuorateException.of(
        new Failure(
            Reason.AUTH_FAILED,
            message,
            name,
            /* path= */ null,
            /* zxid= */ 0,
            /* retryAfter= */ null,
            /* maybeApplied= */ false));
  }

  /** Omits the token, so that no log line shows it. */
  @Override
  public String toString() {
    return "Token";
  }
}
