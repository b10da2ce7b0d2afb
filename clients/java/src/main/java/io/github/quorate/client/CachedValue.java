package io.github.quorate.client;

import io.github.quorate.client.internal.Listeners;
import io.github.quorate.client.internal.Transport;
import io.github.quorate.client.internal.proto.WatchProto.WatchKind;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An in-memory copy of the value in a znode, such as a configuration. If the text of the znode
 * becomes invalid, the last valid value stays.
 */
public final class CachedValue<T> implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(CachedValue.class);

  private final String path;
  private final Function<String, T> decode;
  private final Listeners<Optional<T>> listeners;
  private @Nullable CacheWatch watch;
  private volatile Optional<T> value = Optional.empty();
  private volatile Optional<RuntimeException> invalid = Optional.empty();

  /** Whether the znode exists, according to the last event. */
  private boolean exists;

  private CachedValue(Transport transport, String path, Function<String, T> decode) {
    this.path = path;
    this.decode = decode;
    this.listeners = new Listeners<>(transport.executor());
  }

  static <T> CachedValue<T> start(
      Transport transport, String path, Duration timeout, Function<String, T> decode) {
    var cached = new CachedValue<>(transport, path, decode);
    cached.watch =
        CacheWatch.start(
            transport,
            path,
            WatchKind.WATCH_KIND_NODE,
            timeout,
            /* failFast= */ false,
            cached::onEvents);
    return cached;
  }

  /**
   * Returns the newest valid value.
   *
   * @throws NoNodeException if the znode does not exist, or never had a valid value
   */
  public T value() {
    return find()
        .orElseThrow(
            () ->
                QuorateException.of(
                    new Failure(
                        Reason.NO_NODE,
                        invalid.isPresent()
                            ? "the znode has invalid data: see health().invalid()"
                            : "the znode does not exist",
                        /* name= */ null,
                        path,
                        /* zxid= */ 0,
                        /* retryAfter= */ null,
                        /* maybeApplied= */ false)));
  }

  /** Returns the newest valid value; empty if the znode does not exist or never had one. */
  public Optional<T> find() {
    return value;
  }

  /** Calls a listener with each new value, one after the other. */
  public void onChange(Consumer<Optional<T>> listener) {
    listeners.add(listener);
  }

  private void onEvents(List<Event> events) {
    for (Event event : events) {
      switch (event.type()) {
        case CREATED, CHANGED -> {
          exists = true;
          decode(event.text());
        }
        case DELETED -> {
          exists = false;
          change(Optional.empty());
        }
        case RESET -> exists = false;
        case SYNCED -> {
          if (!exists) {
            change(Optional.empty());
          }
        }
      }
    }
  }

  private void decode(String text) {
    try {
      change(Optional.of(decode.apply(text)));
    } catch (RuntimeException e) {
      invalid = Optional.of(e);
      // Without the message of the exception, which often contains the data.
      log.warn(
          "invalid value, keeping the last one path={} error={}", path, e.getClass().getName());
    }
  }

  private void change(Optional<T> next) {
    value = next;
    invalid = Optional.empty();
    listeners.publish(next);
  }

  /** Tells whether the copy is current, and whether the present data is valid. */
  public Health health() {
    return new ValueHealth(Objects.requireNonNull(watch).health(), this);
  }

  private record ValueHealth(Health ofWatch, CachedValue<?> cached) implements Health {
    @Override
    public Optional<Stale> stale() {
      return ofWatch.stale();
    }

    @Override
    public Optional<RuntimeException> invalid() {
      return cached.invalid;
    }

    @Override
    public void onChange(Consumer<Optional<Stale>> listener) {
      ofWatch.onChange(listener);
    }
  }

  /** Ends the updates. */
  @Override
  public void close() {
    if (watch != null) {
      watch.close();
    }
  }
}
