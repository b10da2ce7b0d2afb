package io.github.quorate.client.internal;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * The clock of sessions, in nanoseconds. On Linux and macOS it includes the time during which the
 * machine is suspended, as the clocks of the servers do; {@link System#nanoTime} stops meanwhile.
 */
public final class SessionClock implements LongSupplier {
  /** The uptime of the machine in seconds, with two decimals, and another number. */
  private static final Path UPTIME = Path.of("/proc/uptime");

  /** Maximum error of the difference between two uptimes. */
  private static final long PRECISION_NANOS = Duration.ofMillis(20).toNanos();

  private static final boolean IS_MAC = System.getProperty("os.name", "").startsWith("Mac");

  private static final SessionClock SYSTEM =
      new SessionClock(
          System::nanoTime, IS_MAC ? SessionClock::readWallClock : SessionClock::readUptime);

  private final LongSupplier monotonic;
  private final LongSupplier uptime;
  private final long firstUptime;

  /** How far the uptime was last seen ahead of the monotonic clock. */
  private long offset;

  private volatile long suspended;

  /**
   * Creates a clock.
   *
   * @param uptime includes suspensions; 0 if unknown. Only its leaps forward count, so it may be
   *     set back
   */
  SessionClock(LongSupplier monotonic, LongSupplier uptime) {
    this.monotonic = monotonic;
    this.uptime = uptime;
    this.firstUptime = uptime.getAsLong();
    this.offset = firstUptime - monotonic.getAsLong();
  }

  /** Returns the clock of this machine. */
  public static SessionClock system() {
    return SYSTEM;
  }

  /** Returns the present time, to be compared only with other times of this clock. */
  @Override
  public synchronized long getAsLong() {
    long before = monotonic.getAsLong();
    long total = firstUptime == 0 ? 0 : uptime.getAsLong();
    long now = monotonic.getAsLong();
    // If the thread paused between the readings, their difference says nothing.
    if (total != 0 && now - before < PRECISION_NANOS) {
      long leap = total - now - offset;
      if (Math.abs(leap) > PRECISION_NANOS) {
        offset += leap;
        suspended += Math.max(leap, 0);
      }
    }
    return now + suspended;
  }

  /** Is cheap enough for each call, because it lacks any suspension since the last reading. */
  long nowOrEarlier() {
    return monotonic.getAsLong() + suspended;
  }

  /** No other clock of Java continues while a Mac sleeps. */
  private static long readWallClock() {
    return Duration.ofMillis(System.currentTimeMillis()).toNanos();
  }

  private static long readUptime() {
    try {
      String seconds = Files.readString(UPTIME).split(" ", 2)[0];
      return Duration.parse("PT" + seconds + "S").toNanos();
    } catch (IOException | RuntimeException e) {
      return 0;
    }
  }
}
