package io.github.quorate.client;

import io.github.quorate.client.internal.Transport;
import io.grpc.EquivalentAddressGroup;
import io.grpc.NameResolver;
import io.grpc.NameResolverProvider;
import io.grpc.NameResolverRegistry;
import java.net.URI;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/** Gives the channels of grpc-java a {@link GrpcResolver} for the targets of one scheme. */
final class GrpcResolverProvider extends NameResolverProvider {
  final Transport transport;
  final Map<String, Object> serviceConfig;

  /** By path. An idle channel ends its resolver, and may start the next one during an outage. */
  final Map<String, List<EquivalentAddressGroup>> lastLists = new ConcurrentHashMap<>();

  private final String scheme;

  private GrpcResolverProvider(Transport transport, String scheme, Map<String, ?> serviceConfig) {
    this.transport = transport;
    this.scheme = scheme;
    this.serviceConfig = new HashMap<>(serviceConfig);
    this.serviceConfig.putIfAbsent("loadBalancingPolicy", "round_robin");
  }

  /** Returns what undoes the registration. */
  static synchronized Runnable register(Transport transport, String scheme, Map<String, ?> config) {
    var registry = NameResolverRegistry.getDefaultRegistry();
    if (registry.getProviderForScheme(scheme) != null) {
      throw new IllegalStateException(
          "the scheme " + scheme + " has a resolver: close its client, or choose another scheme");
    }
    var provider = new GrpcResolverProvider(transport, scheme, config);
    registry.register(provider);
    return () -> registry.deregister(provider);
  }

  @Override
  public @Nullable NameResolver newNameResolver(URI target, NameResolver.Args args) {
    if (!scheme.equalsIgnoreCase(target.getScheme())) {
      return null;
    }
    String path = target.getPath();
    if (target.getAuthority() != null || path == null || !path.matches("/.*[^/]")) {
      throw new IllegalArgumentException(
          "%s is not a target: write %s:///services/NAME".formatted(target, scheme));
    }
    return new GrpcResolver(this, path, args);
  }

  @Override
  public String getDefaultScheme() {
    return scheme;
  }

  @Override
  protected boolean isAvailable() {
    return true;
  }

  /** Is below the priority of DNS, which has to keep the targets without a scheme. */
  @Override
  protected int priority() {
    return 0;
  }
}
