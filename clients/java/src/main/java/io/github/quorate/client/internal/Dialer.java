package io.github.quorate.client.internal;

import io.github.quorate.client.internal.http2.Http2Connection;
import io.github.quorate.client.internal.http2.Route;
import java.io.IOException;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/** Opens connections. Name services and files can block, so the calling thread uses neither. */
final class Dialer {
  private interface Connector {
    CompletableFuture<Http2Connection> connect(Route route);
  }

  /** The first call on a connection. Its future fails if the connection is of no use. */
  private interface FirstCall {
    CompletableFuture<Void> run(Http2Connection channel, Duration timeout);
  }

  private final Settings settings;
  private final Delays delays;

  Dialer(Settings settings, Delays delays) {
    this.settings = settings;
    this.delays = delays;
  }

  /**
   * Connects to a server: directly, or else through an HTTP proxy. The future fails with a {@link
   * ConnectException}, or with something {@link Unexpected}. Cancelling it closes the connection.
   */
  CompletableFuture<Http2Connection> dial(Address address) {
    return dial(address, ServerProbe::run);
  }

  /** Like {@link #dial(Address)}, but accepts any response, even a proxy's that has no server. */
  CompletableFuture<Http2Connection> dialAnyResponder(Address address) {
    return dial(
        address,
        (channel, timeout) ->
            ServerProbe.responds(channel, timeout, delays)
                .thenAccept(
                    responds -> {
                      if (!responds) {
                        throw new ConnectException("no response to a health check");
                      }
                    }));
  }

  private CompletableFuture<Http2Connection> dial(Address address, FirstCall firstCall) {
    var dialed = new CompletableFuture<Http2Connection>();
    Connector connector =
        route -> {
          CompletableFuture<Http2Connection> attempt = connect(address, route, firstCall);
          dialed.whenComplete((channel, failure) -> attempt.cancel(true));
          return attempt;
        };
    dialRoutes(address, connector)
        .whenComplete(
            (channel, failure) -> {
              if (failure != null) {
                dialed.completeExceptionally(
                    Futures.cause(failure) instanceof ConnectException cause
                        ? new ConnectException(
                            "cannot connect to %s: %s".formatted(address, cause.getMessage()))
                        : failure);
              } else if (!dialed.complete(channel)) {
                channel.close();
              }
            });
    return dialed;
  }

  private CompletableFuture<Http2Connection> dialRoutes(Address address, Connector connector) {
    if (!address.hasValidHost()) {
      return CompletableFuture.failedFuture(
          new ConnectException(
              "invalid host: write one name of letters, digits, hyphens and dots"));
    }
    return dialHost(address.host(), ip -> connector.connect(direct(address, ip)))
        .exceptionallyComposeAsync(
            failure ->
                Futures.cause(failure) instanceof ConnectException direct && address.isEncrypted()
                    ? dialThroughProxy(address, connector, direct)
                    : CompletableFuture.failedFuture(failure),
            delays.executor());
  }

  /** Returns the first connection through one of the IP addresses of a host. */
  private CompletableFuture<Http2Connection> dialHost(
      String host, Function<InetAddress, CompletableFuture<Http2Connection>> dial) {
    Duration headStart = settings.network().headStart();
    return resolve(host)
        .thenApply(Dialer::alternateFamilies)
        .thenComposeAsync(ips -> DialRace.run(ips, dial, headStart, delays), delays.executor())
        .thenApply(DialRace.Winner::channel);
  }

  /**
   * Lets IPv6 and IPv4 take turns, because a network may drop all packets of one family (RFC 8305,
   * section 4). The family of the first address begins, and each family keeps its order.
   */
  static List<InetAddress> alternateFamilies(List<InetAddress> ips) {
    List<InetAddress> preferred = new ArrayList<>();
    List<InetAddress> others = new ArrayList<>();
    for (InetAddress ip : ips) {
      if (isIpv6(ip) == isIpv6(ips.get(0))) {
        preferred.add(ip);
      } else {
        others.add(ip);
      }
    }
    List<InetAddress> ordered = new ArrayList<>();
    for (int i = 0; i < Math.max(preferred.size(), others.size()); i++) {
      if (i < preferred.size()) {
        ordered.add(preferred.get(i));
      }
      if (i < others.size()) {
        ordered.add(others.get(i));
      }
    }
    return ordered;
  }

  private static boolean isIpv6(InetAddress ip) {
    return ip instanceof Inet6Address;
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

  private static Route direct(Address address, InetAddress ip) {
    return socket -> socket.connect(new InetSocketAddress(ip, address.port()));
  }

  private CompletableFuture<Http2Connection> dialThroughProxy(
      Address address, Connector connector, ConnectException direct) {
    HttpProxy proxy;
    try {
      proxy = HttpProxy.find(address, settings.network().environment()).orElse(null);
    } catch (ConnectException invalid) {
      throw new ConnectException(direct.getMessage() + ", and " + invalid.getMessage());
    }
    if (proxy == null) {
      throw direct;
    }
    return dialHost(
            proxy.host(), ip -> connector.connect(socket -> proxy.connect(socket, ip, address)))
        .exceptionallyCompose(
            failure ->
                CompletableFuture.failedFuture(
                    Futures.cause(failure) instanceof ConnectException proxied
                        ? new ConnectException(
                            "%s, and through the proxy %s: %s"
                                .formatted(direct.getMessage(), proxy, proxied.getMessage()))
                        : failure));
  }

  /** Opens one connection, and probes its server. Cancelling the future closes the connection. */
  private CompletableFuture<Http2Connection> connect(
      Address address, Route route, FirstCall firstCall) {
    var connected = new CompletableFuture<Http2Connection>();
    Duration timeout = settings.connectTimeout();
    try {
      Http2Connection channel =
          Http2Connection.open(
              address.host(),
              address.port(),
              route,
              readTls(address),
              settings.serverName(),
              delays.executor());
      connected.whenComplete(
          (done, failure) -> {
            if (failure != null) {
              channel.close();
            }
          });
      firstCall
          .run(channel, timeout)
          .whenComplete(
              (done, failure) -> {
                if (failure == null) {
                  connected.complete(channel);
                } else {
                  connected.completeExceptionally(failure);
                }
              });
    } catch (IOException e) {
      connected.completeExceptionally(new ConnectException("cannot open a socket: " + e));
    } catch (RuntimeException | Error e) {
      connected.completeExceptionally(e);
    }
    delays.runUnlessDone(
        connected,
        timeout,
        () ->
            connected.completeExceptionally(
                new ConnectException("no reply within " + timeout.toMillis() + " ms")));
    return connected;
  }

  private @Nullable SSLContext readTls(Address address) {
    try {
      return address.isEncrypted() ? settings.tls().read() : null;
    } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
      throw new ConnectException("the TLS settings cannot be used: " + e);
    }
  }
}
