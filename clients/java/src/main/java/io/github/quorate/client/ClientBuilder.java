package io.github.quorate.client;

import io.github.quorate.client.internal.Address;
import io.github.quorate.client.internal.ChannelTimes;
import io.github.quorate.client.internal.Credentials;
import io.github.quorate.client.internal.Network;
import io.github.quorate.client.internal.Settings;
import io.github.quorate.client.internal.StartRules;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The settings of a new client. */
public final class ClientBuilder {
  private static final String DEFAULT_ADDRESS = "127.0.0.1:7181";

  private List<String> addresses = List.of(DEFAULT_ADDRESS);
  private @Nullable Tls tls;
  private @Nullable Supplier<String> token;
  private @Nullable String tenant;
  private Duration connectTimeout = Duration.ofSeconds(2);
  private Duration requestTimeout = Settings.REQUEST_TIMEOUT;
  private boolean failFast;
  private boolean allowStaleStart;
  private boolean requireAccess;

  ClientBuilder() {}

  /**
   * Sets the addresses of the servers. Each client tries them in a random order.
   *
   * @param hostsAndPorts {@code host:port} of each server's gRPC API, with {@code https://} for TLS
   */
  public ClientBuilder addresses(String... hostsAndPorts) {
    addresses = hostsAndPorts.length == 0 ? List.of(DEFAULT_ADDRESS) : List.of(hostsAndPorts);
    return this;
  }

  /** Sets the certificates. Addresses without a scheme then use TLS. */
  public ClientBuilder tls(Tls settings) {
    tls = settings;
    return this;
  }

  /** Sets the bearer token of the caller. It is sent only over TLS or to a loopback address. */
  public ClientBuilder token(String text) {
    return token(() -> text);
  }

  /**
   * Sets a function that returns the token. The client calls the function again when the token is a
   * minute old, without waiting for the result, and when a server rejects the token.
   */
  public ClientBuilder token(Supplier<String> function) {
    token = function;
    return this;
  }

  /** Sets the tenant whose znodes the client uses. Default: the tenant in the token. */
  public ClientBuilder tenant(String name) {
    tenant = name;
    return this;
  }

  /** Sets the time limit of a connection attempt to one address. Default: 2 s. */
  public ClientBuilder connectTimeout(Duration timeout) {
    connectTimeout = timeout;
    return this;
  }

  /** Sets the time limit of a call, with all its attempts. Default: 10 s. */
  public ClientBuilder requestTimeout(Duration timeout) {
    requestTimeout = timeout;
    return this;
  }

  /** Lets calls fail as soon as no address accepts a connection, instead of at their time limit. */
  public ClientBuilder failFast() {
    failFast = true;
    return this;
  }

  /**
   * Lets caches and lists of instances start without a quorum, from the state of one server, which
   * may be old. Their {@link Health} is stale until there is a quorum.
   */
  public ClientBuilder allowStaleStart() {
    allowStaleStart = true;
    return this;
  }

  /**
   * Lets the start of a cache or a list of instances fail if you may not read its znode. Otherwise
   * it starts, and is stale until you may.
   */
  public ClientBuilder requireAccess() {
    requireAccess = true;
    return this;
  }

  /**
   * Creates the client.
   *
   * @throws IllegalArgumentException if an address or the tenant is malformed
   */
  public QuorateClient build() {
    List<Address> servers = new ArrayList<>();
    for (String address : addresses) {
      servers.add(Address.parse(address, tls != null));
    }
    Collections.shuffle(servers);
    Tls certificates = tls == null ? Tls.systemTrust() : tls;
    return new QuorateClient(
        new Settings(
            servers,
            certificates::read,
            new Credentials(token, tenant),
            connectTimeout,
            requestTimeout,
            failFast,
            Network.ofSystem(),
            ChannelTimes.DEFAULT,
            new StartRules(allowStaleStart, requireAccess)));
  }
}
