package io.github.quorate.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class SessionClockTest {
  private static final long SECOND = Duration.ofSeconds(1).toNanos();

  private long monotonic = 5 * SECOND;
  private long uptime = 9 * SECOND;

  @Test
  void clockIncludesSuspensions() {
    var clock = new SessionClock(() -> monotonic, () -> uptime);
    long began = clock.getAsLong();
    monotonic += SECOND;
    uptime += 4 * SECOND;
    assertEquals(4 * SECOND, clock.getAsLong() - began);
    uptime = 0;
    assertEquals(4 * SECOND, clock.getAsLong() - began, "the uptime is unreadable");
    assertEquals(4 * SECOND, clock.nowOrEarlier() - began);
  }

  @Test
  void wallClockThatIsSetBackGivesNoTimeAndHidesNoLaterSleep() {
    var clock = new SessionClock(() -> monotonic, () -> uptime);
    long began = clock.getAsLong();
    monotonic += SECOND;
    uptime -= 7 * SECOND;
    assertEquals(SECOND, clock.getAsLong() - began);
    uptime += 3 * SECOND;
    assertEquals(4 * SECOND, clock.getAsLong() - began);
  }

  @Test
  void clockWithoutAnUptimeIsMonotonic() {
    uptime = 0;
    var clock = new SessionClock(() -> monotonic, () -> uptime);
    uptime = 9 * SECOND;
    assertEquals(monotonic, clock.getAsLong());
  }
}
