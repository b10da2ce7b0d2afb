package io.github.quorate.client.internal;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.List;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/** The settings of a client. */
public record Settings(
    List<Address> addresses,
    TlsCredentials tls,
    @Nullable String serverName,
    Credentials credentials,
    Duration connectTimeout,
    Duration requestTimeout,
    boolean failFast,
    Network network,
    ChannelTimes channelTimes,
    StartRules cacheStart) {

  /** Default request timeout. */
  public static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(10);

  /** Shortest request timeout that counts as no time limit. */
  private static final Duration UNLIMITED = Duration.ofDays(365);

  /**
   * Minimum stall timeout: longer than a healthy server is silent during a slow disk write, an
   * election or packet loss.
   */
  private static final Duration STALL_TIMEOUT_MIN = Duration.ofSeconds(1);

  /** Reads certificates and keys for a new connection. */
  @FunctionalInterface
  public interface TlsCredentials {
    /** Returns null only in tests, for a connection without TLS. */
    @Nullable SSLContext read() throws IOException, GeneralSecurityException;
  }

  /** Time without a reply after which the client leaves a server. */
  Duration stallTimeout() {
    // A client whose calls have no time limit also has to leave a stopped server.
    Duration shared = requestTimeout.compareTo(UNLIMITED) < 0 ? requestTimeout : REQUEST_TIMEOUT;
    // `Duration.dividedBy` computes with BigDecimal, which is too slow for each call.
    Duration share = Duration.ofNanos(shared.toNanos() / addresses.size());
    return share.compareTo(STALL_TIMEOUT_MIN) > 0 ? share : STALL_TIMEOUT_MIN;
  }
}
