package io.github.quorate.client;

import java.time.Instant;
import java.util.Optional;
import java.util.function.Consumer;

/** Tells whether a watch, a cache, a followed leader or a registration is current. */
public interface Health {
  /**
   * What a consumer shows may be out of date.
   *
   * @param failure the latest reason
   * @param since when the consumer became stale
   */
  record Stale(Failure failure, Instant since) {}

  /** Is empty while the consumer is current. */
  Optional<Stale> stale();

  /**
   * Tells why a {@link CachedValue} cannot decode the present data, and keeps its last valid value.
   * That does not make it stale, because all its readers would become unready at once.
   */
  default Optional<RuntimeException> invalid() {
    return Optional.empty();
  }

  /** Calls a listener with {@link #stale}, and then with each change, one after the other. */
  void onChange(Consumer<Optional<Stale>> listener);
}
