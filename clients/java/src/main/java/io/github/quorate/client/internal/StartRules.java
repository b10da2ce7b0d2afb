package io.github.quorate.client.internal;

/** With what the next watch of a consumer may start. */
public record StartRules(boolean allowsStale, boolean requiresAccess) {
  public static final StartRules DEFAULT =
      new StartRules(/* allowsStale= */ false, /* requiresAccess= */ false);
}
