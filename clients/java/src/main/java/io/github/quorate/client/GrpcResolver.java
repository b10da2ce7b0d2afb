package io.github.quorate.client;

import io.github.quorate.client.internal.Transport;
import io.grpc.Attributes;
import io.grpc.EquivalentAddressGroup;
import io.grpc.NameResolver;
import io.grpc.Status;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Tells one channel of grpc-java the instances of a service. One thread owns the state. */
final class GrpcResolver extends NameResolver {
  /** Time until an empty list takes effect: all instances may register anew after an outage. */
  private static final long GRACE_NANOS = Duration.ofSeconds(5).toNanos();

  /** Time after which names are looked up again. The JVM caches them, too. */
  private static final long LOOKUP_NANOS = Duration.ofSeconds(10).toNanos();

  private static final Attributes.Key<String> REASON = Attributes.Key.create("reason");

  private final GrpcResolverProvider provider;
  private final String path;
  private final Args args;
  private final ConfigOrError config;
  private final InstanceAddresses addresses = new InstanceAddresses();
  private @Nullable Thread thread;
  private volatile boolean isShutDown;
  private List<EquivalentAddressGroup> shown = List.of();
  private String shownReason = "";

  GrpcResolver(GrpcResolverProvider provider, String path, Args args) {
    this.provider = provider;
    this.path = path;
    this.args = args;
    this.config = args.getServiceConfigParser().parseServiceConfig(provider.serviceConfig);
    if (config.getError() != null) {
      throw new IllegalArgumentException("invalid service config", config.getError().asException());
    }
  }

  @Override
  public String getServiceAuthority() {
    return path.substring(path.lastIndexOf('/') + 1).replaceAll("[^\\w.-]", "-");
  }

  @Override
  public void start(Listener2 listener) {
    thread = new Thread(() -> run(listener), "quorate-resolver " + path);
    thread.setDaemon(true);
    thread.start();
  }

  private void run(Listener2 listener) {
    Transport transport = provider.transport;
    var retries = new Retries();
    try {
      while (true) {
        try (Cache cache =
            Cache.start(
                transport,
                path,
                Cache.Scope.CHILDREN,
                transport.requestTimeout(),
                /* failFast= */ true)) {
          follow(cache, listener);
        } catch (QuorateException e) {
          if (isShutDown) {
            return;
          }
          show(
              listener,
              e.isRetryable() ? provider.lastLists.getOrDefault(path, List.of()) : List.of(),
              describe(e.failure()));
          TimeUnit.NANOSECONDS.sleep(retries.waitAfter(e).toNanos());
        }
      }
    } catch (InterruptedException e) {
      // The channel is closed or idle.
    }
  }

  private void follow(Cache cache, Listener2 listener) throws InterruptedException {
    var changes = new Semaphore(0);
    cache.onChange(changed -> changes.release());
    cache.health().onChange(stale -> changes.release());
    Long emptyAt = null;
    while (true) {
      changes.drainPermits();
      List<EquivalentAddressGroup> list = addresses.resolve(cache.all());
      if (!list.isEmpty() || shown.isEmpty()) {
        emptyAt = null;
      } else if (emptyAt == null) {
        emptyAt = System.nanoTime() + GRACE_NANOS;
      }
      long grace = emptyAt == null ? 0 : emptyAt - System.nanoTime();
      if (grace <= 0) {
        provider.lastLists.put(path, list);
        Optional<String> stale = cache.health().stale().map(it -> describe(it.failure()));
        show(listener, list, stale.orElse("no instances" + addresses.describeSkipped()));
      }
      changes.tryAcquire(grace > 0 ? grace : LOOKUP_NANOS, TimeUnit.NANOSECONDS);
    }
  }

  private static String describe(Failure failure) {
    return switch (failure.reason()) {
      case NO_AUTH, AUTH_FAILED -> "not allowed: " + failure;
      case INVALID_PATH, COMPACTED -> "no instances: " + failure;
      default -> "Quorate unreachable: " + failure;
    };
  }

  @SuppressWarnings("deprecation") // Older releases of gRPC have only `setAddresses`.
  private void show(Listener2 listener, List<EquivalentAddressGroup> list, String reasonIfEmpty) {
    if (list.equals(shown) && (!list.isEmpty() || reasonIfEmpty.equals(shownReason))) {
      return;
    }
    shown = list;
    shownReason = reasonIfEmpty;
    String text = path + ": " + reasonIfEmpty;
    var result = ResolutionResult.newBuilder().setAddresses(list).setServiceConfig(config);
    if (list.isEmpty()) {
      // Round robin ignores an empty list while it has connections. `pick_first` fails the calls,
      // with a text that shows the attributes until our error has arrived.
      Map<String, Object> failing = new HashMap<>(provider.serviceConfig);
      failing.put("loadBalancingConfig", List.of(Map.of("pick_first", Map.of())));
      result.setServiceConfig(args.getServiceConfigParser().parseServiceConfig(failing));
      result.setAttributes(Attributes.newBuilder().set(REASON, text).build());
    }
    args.getSynchronizationContext()
        .execute(
            () -> {
              if (!isShutDown) {
                listener.onResult(result.build());
                if (list.isEmpty()) {
                  listener.onError(Status.UNAVAILABLE.withDescription(text));
                }
              }
            });
  }

  @Override
  public void shutdown() {
    isShutDown = true;
    if (thread != null) {
      thread.interrupt();
    }
  }
}
