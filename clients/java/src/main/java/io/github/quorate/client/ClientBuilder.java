package io.github.quorate.client;

import io.github.quorate.client.internal.Address;
import io.github.quorate.client.internal.ChannelTimes;
import io.github.quorate.client.internal.Credentials;
import io.github.quorate.client.internal.Network;
import io.github.quorate.client.internal.Settings;
import io.github.quorate.client.internal.StartRules;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The settings of a new client. */
public final class ClientBuilder {
  private static final String DEFAULT_ADDRESS = "127.0.0.1:7181";

  private Environment environment = new Environment(Map.of());
  private @Nullable List<String> addresses;
  private @Nullable Tls tls;
  private @Nullable Supplier<String> token;
  private @Nullable String tenant;
  private Duration connectTimeout = Duration.ofSeconds(2);
  private Duration requestTimeout = Settings.REQUEST_TIMEOUT;
  private boolean failFast;
  private boolean allowStaleStart;
  private boolean requireAccess = true;

  ClientBuilder() {}

  /**
   * Takes the addresses, the TLS settings, the password or token, and the tenant from the same
   * environment variables as the command line, such as {@code QUORATE_SERVER}. Each of these four
   * that you set yourself, before or after this call, replaces its variables.
   */
  public ClientBuilder fromEnv() {
    return fromEnv(System.getenv());
  }

  ClientBuilder fromEnv(Map<String, String> variables) {
    environment = new Environment(variables);
    return this;
  }

  /**
   * Sets the addresses of the servers. Each client tries them in a random order.
   *
   * @param hostsAndPorts {@code host:port} of each server's gRPC API, with {@code https://} for TLS
   */
  public ClientBuilder addresses(String... hostsAndPorts) {
    addresses = hostsAndPorts.length == 0 ? null : List.of(hostsAndPorts);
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

  /**
   * Sets a file with the token. The client reads it again once a minute, and when a server rejects
   * the token. While the file is missing or empty, the last token stays.
   */
  public ClientBuilder tokenFile(Path file) {
    return token(new TokenFile(file, "the token file"));
  }

  /** Authenticates the caller for ACLs of the scheme {@code digest}, in place of a token. */
  public ClientBuilder password(String name, String password) {
    return token(new Credentials.Password(name + ":" + password));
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
   * Lets a cache or a list of instances start although you may not read its znode. It is stale
   * until you may.
   */
  public ClientBuilder waitForAccess() {
    requireAccess = false;
    return this;
  }

  /** Lets such a start fail with {@link NoAuthException}. This is the default. */
  public ClientBuilder requireAccess() {
    requireAccess = true;
    return this;
  }

  /**
   * Creates the client.
   *
   * @throws IllegalArgumentException if an address, the tenant or an environment variable is
   *     malformed
   */
  public QuorateClient build() {
    Tls tls = this.tls == null ? environment.tls() : this.tls;
    List<String> chosen = addresses == null ? environment.addresses() : addresses;
    List<Address> servers = new ArrayList<>();
    for (String address : chosen == null ? List.of(DEFAULT_ADDRESS) : chosen) {
      servers.add(Address.parse(address, tls != null));
    }
    Collections.shuffle(servers);
    Tls certificates = tls == null ? Tls.systemTrust() : tls;
    return new QuorateClient(
        new Settings(
            servers,
            certificates::read,
            certificates.serverName,
            new Credentials(
                token == null ? environment.token() : token,
                tenant == null ? environment.tenant() : tenant),
            connectTimeout,
            requestTimeout,
            failFast,
            Network.ofSystem(),
            ChannelTimes.DEFAULT,
            new StartRules(allowStaleStart, requireAccess)));
  }
}
