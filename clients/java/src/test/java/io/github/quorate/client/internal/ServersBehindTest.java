package io.github.quorate.client.internal;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class ServersBehindTest {
  @Test
  void stallBehindABacklogTakesTheConnection() {
    assertFalse(isKept(Duration.ofMillis(100), Duration.ofSeconds(4)));
    assertTrue(isKept(Duration.ofMillis(100), Duration.ofSeconds(2)));
    assertTrue(isKept(Duration.ofMillis(600), Duration.ofSeconds(4)));
  }

  private static boolean isKept(Duration gap, Duration answeredAgo) {
    var now = new AtomicLong();
    var servers = new ServersBehind(now::get);
    for (int count = 0; count < 40; count++) {
      now.addAndGet(gap.toNanos());
      servers.record(1 + count % 2, /* isServing= */ true);
    }
    servers.recordAnsweredCall(now.get() - answeredAgo.toNanos());
    return servers.hasOther(Duration.ofSeconds(3));
  }
}
