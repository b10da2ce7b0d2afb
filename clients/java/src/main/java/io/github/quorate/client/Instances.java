package io.github.quorate.client;

import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;

/** The instances of a service, in memory. */
public final class Instances implements AutoCloseable {
  private final Cache cache;
  private final AtomicInteger picks = new AtomicInteger();

  Instances(Cache cache) {
    this.cache = cache;
  }

  /** Returns the next instance in turn; empty if there is none. */
  public Optional<Znode> pick() {
    List<Znode> all = all();
    return all.isEmpty()
        ? Optional.empty()
        : Optional.of(all.get(Math.floorMod(picks.getAndIncrement(), all.size())));
  }

  /** Returns all instances, ordered by name. */
  public List<Znode> all() {
    return cache.all();
  }

  /** Tells whether the list is current. */
  public Health health() {
    return cache.health();
  }

  /** Ends the updates. */
  @Override
  public void close() {
    cache.close();
  }
}
