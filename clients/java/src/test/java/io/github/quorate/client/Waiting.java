package io.github.quorate.client;

import java.util.function.BooleanSupplier;

/** Waits in tests, whose time limit ends the wait. */
final class Waiting {
  private Waiting() {}

  static void until(BooleanSupplier condition) throws InterruptedException {
    while (!condition.getAsBoolean()) {
      Thread.sleep(10);
    }
  }
}
