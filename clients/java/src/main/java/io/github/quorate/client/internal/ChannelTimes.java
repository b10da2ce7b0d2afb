package io.github.quorate.client.internal;

import java.time.Duration;

/**
 * The times in the life of a Channel.
 *
 * @param probeTimeout time without a reply to the probe after which calls are unary
 * @param probeInterval minimum time between probes while calls are unary
 * @param idleTimeout time without a call after which a Channel is retired: tenants have a limited
 *     number of streams, and proxies cut idle ones
 */
public record ChannelTimes(Duration probeTimeout, Duration probeInterval, Duration idleTimeout) {
  /** The times of all client libraries. */
  public static final ChannelTimes DEFAULT =
      new ChannelTimes(Duration.ofMillis(500), Duration.ofMinutes(1), Duration.ofSeconds(30));
}
