package io.github.quorate.client;

import java.time.Duration;
import java.util.function.BooleanSupplier;

/** How tests wait: for an outcome, until the deadline in {@code junit-platform.properties}. */
public final class Waiting {
  /** Each timeout that is not the subject of its test. It cannot pass before the deadline. */
  public static final Duration LONG = Duration.ofMinutes(5);

  private Waiting() {}

  public static void until(BooleanSupplier condition) {
    while (!condition.getAsBoolean()) {
      Blocking.sleep(Duration.ofMillis(10));
    }
  }

  static ClientBuilder patientClient() {
    return QuorateClient.builder().connectTimeout(LONG).requestTimeout(LONG);
  }
}
