package io.github.quorate.client.internal;

import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;

/**
 * Opens connections. Each has a gRPC channel of its own, so that the backoff of the gRPC library
 * does not apply. Name services and files can block, so the calling thread uses neither.
 */
final class Dialer {
  private static final int MESSAGE_BYTES_MAX = 64 * 1024 * 1024;
  private static final String USER_AGENT = "quorate-java";

  private final Settings settings;
  private final ServerProbe probe;
  private final Delays delays;

  Dialer(Settings settings, Delays delays) {
    this.settings = settings;
    this.probe =
        settings.credentials().hasTenant() ? ServerProbe.SUPPORTS_TENANTS : ServerProbe.IS_ALIVE;
    this.delays = delays;
  }

  /**
   * Connects to a server: directly, or else through an HTTP proxy. The future fails with a {@link
   * ConnectException}, or with something {@link Unexpected}.
   */
  CompletableFuture<ManagedChannel> dial(Address address) {
    if (!address.hasValidHost()) {
      return CompletableFuture.failedFuture(
          new ConnectException(
              "invalid host: write one name of letters, digits, hyphens and dots"));
    }
    return resolve(address.host())
        .thenComposeAsync(
            candidates -> DialRace.run(candidates, each -> dialDirectly(address, each), delays),
            delays.executor())
        .exceptionallyComposeAsync(
            failure ->
                Futures.cause(failure) instanceof ConnectException direct && address.isEncrypted()
                    ? dialThroughProxy(address, direct)
                    : CompletableFuture.failedFuture(failure),
            delays.executor());
  }

  private CompletableFuture<List<InetAddress>> resolve(String host) {
    CompletableFuture<List<InetAddress>> found =
        CompletableFuture.supplyAsync(
            () -> {
              try {
                return settings.network().names().resolve(host);
              } catch (UnknownHostException e) {
                throw new ConnectException("the name has no IP address: " + e.getMessage());
              }
            },
            delays.executor());
    return delays
        .limit(found, settings.connectTimeout())
        .exceptionallyCompose(
            failure ->
                CompletableFuture.failedFuture(
                    failure instanceof TimeoutException
                        ? new ConnectException("the name service does not reply")
                        : failure));
  }

  private CompletableFuture<ManagedChannel> dialDirectly(Address address, InetAddress candidate) {
    return connect(
        address, candidate.getHostAddress(), builder -> builder.proxyDetector(server -> null));
  }

  private CompletableFuture<ManagedChannel> dialThroughProxy(
      Address address, ConnectException direct) {
    HttpProxy proxy;
    try {
      proxy = HttpProxy.find(address, settings.network().environment()).orElse(null);
    } catch (ConnectException invalid) {
      throw new ConnectException(direct.getMessage() + ", and " + invalid.getMessage());
    }
    if (proxy == null) {
      throw direct;
    }
    return connect(address, address.host(), proxy::configure)
        .exceptionallyCompose(
            failure ->
                CompletableFuture.failedFuture(
                    Futures.cause(failure) instanceof ConnectException proxied
                        ? new ConnectException(
                            "%s, and through the proxy %s: %s"
                                .formatted(direct.getMessage(), proxy, proxied.getMessage()))
                        : failure));
  }

  /**
   * Opens one connection, and probes its server. Cancelling the future closes the connection.
   *
   * @param route chooses the proxy
   */
  private CompletableFuture<ManagedChannel> connect(
      Address address, String host, Consumer<ManagedChannelBuilder<?>> route) {
    var connected = new CompletableFuture<ManagedChannel>();
    try {
      ManagedChannel channel = open(address, host, route);
      connected.exceptionally(failure -> channel.shutdownNow());
      probe
          .run(channel, settings.connectTimeout())
          .thenRun(() -> connected.complete(channel))
          .whenComplete(
              (done, failure) -> {
                if (failure != null) {
                  connected.completeExceptionally(failure);
                }
              });
    } catch (RuntimeException | Error e) {
      connected.completeExceptionally(e);
    }
    return connected;
  }

  private ManagedChannel open(
      Address address, String host, Consumer<ManagedChannelBuilder<?>> route) {
    try {
      ChannelCredentials credentials =
          address.isEncrypted() ? settings.tls().read() : InsecureChannelCredentials.create();
      ManagedChannelBuilder<?> builder =
          Grpc.newChannelBuilderForAddress(host, address.port(), credentials)
              // The certificate has to be valid for the name, not for its IP address.
              .overrideAuthority(address.authority())
              .executor(delays.executor())
              .userAgent(USER_AGENT)
              .maxInboundMessageSize(MESSAGE_BYTES_MAX)
              .disableServiceConfigLookUp()
              .disableRetry();
      route.accept(builder);
      return builder.build();
    } catch (IOException | RuntimeException e) {
      if (address.isEncrypted() && Unexpected.findError(e).isEmpty()) {
        throw new ConnectException("the TLS settings cannot be used: " + e);
      }
      throw new IllegalStateException("gRPC cannot create a channel: " + e, e);
    }
  }
}
