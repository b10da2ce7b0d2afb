package io.github.quorate.client;

import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;

/** A test with checks that hold only on an idle machine. {@code tests/run --long} turns them on. */
@Tag("strict")
@Retention(RetentionPolicy.RUNTIME)
public @interface Strict {
  boolean IS_ON = System.getenv("QUORATE_TEST_STRICT") != null;

  /** A test without other checks. */
  @Strict
  @Tag("strict-only")
  @Retention(RetentionPolicy.RUNTIME)
  @EnabledIfEnvironmentVariable(
      named = "QUORATE_TEST_STRICT",
      matches = ".*",
      disabledReason = "needs an idle machine: tests/run --long strict")
  @interface Only {}
}
