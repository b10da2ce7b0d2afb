package io.github.quorate.client;

import io.github.quorate.client.internal.Listeners;
import io.github.quorate.client.internal.Transport;
import io.github.quorate.client.internal.proto.WatchProto.WatchKind;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * An in-memory copy of a znode, its children or its tree.
 *
 * <p>Reads are local and may be stale. The cache shows the state at one zxid, which decreases only
 * if the ensemble's data is replaced. It recovers from failed servers, and shows its last state
 * while its {@link #health} is stale.
 */
public final class Cache implements AutoCloseable {
  enum Scope {
    ZNODE,
    CHILDREN,
    TREE
  }

  private final String path;
  private final Scope scope;
  private final Listeners<Cache> listeners;
  private @Nullable CacheWatch watch;
  private TreeMap<String, Znode> znodes = new TreeMap<>();

  /** The present state while it arrives; null once it is complete. */
  private @Nullable TreeMap<String, Znode> arriving = new TreeMap<>();

  private Cache(Transport transport, String path, Scope scope) {
    this.path = path;
    this.scope = scope;
    this.listeners = new Listeners<>(transport.executor());
  }

  static Cache start(Transport transport, String path, Scope scope, Duration timeout) {
    return start(transport, path, scope, timeout, /* failFast= */ false);
  }

  static Cache start(
      Transport transport, String path, Scope scope, Duration timeout, boolean failFast) {
    var cache = new Cache(transport, path, scope);
    // A watch of children has no changes of their data.
    WatchKind kind =
        scope == Scope.ZNODE ? WatchKind.WATCH_KIND_NODE : WatchKind.WATCH_KIND_RECURSIVE;
    cache.watch = CacheWatch.start(transport, path, kind, timeout, failFast, cache::onEvents);
    return cache;
  }

  /** Returns the cached znode at a full path, if it exists. */
  public synchronized Optional<Znode> get(String path) {
    return Optional.ofNullable(znodes.get(path));
  }

  /** Returns all cached znodes, ordered by path. */
  public synchronized List<Znode> all() {
    return List.copyOf(znodes.values());
  }

  /** Calls a listener after each change, one after the other. */
  public void onChange(Consumer<Cache> listener) {
    listeners.add(listener);
  }

  private void onEvents(List<Event> events) {
    synchronized (this) {
      events.forEach(this::apply);
      if (arriving != null) {
        return;
      }
    }
    listeners.publish(this);
  }

  private void apply(Event event) {
    TreeMap<String, Znode> target = arriving == null ? znodes : arriving;
    switch (event.type()) {
      case CREATED, CHANGED -> {
        Stat stat = event.stat();
        if (stat != null && isInScope(event.path())) {
          target.put(event.path(), new Znode(event.path(), event.data(), stat));
        }
      }
      case DELETED -> target.remove(event.path());
      case RESET -> arriving = new TreeMap<>();
      case SYNCED -> {
        znodes = target;
        arriving = null;
      }
    }
  }

  private boolean isInScope(String znode) {
    String prefix = path.endsWith("/") ? path : path + "/";
    return scope != Scope.CHILDREN
        || (znode.startsWith(prefix)
            && znode.length() > prefix.length()
            && znode.indexOf('/', prefix.length()) < 0);
  }

  /** Tells whether the copy is current. */
  public Health health() {
    return Objects.requireNonNull(watch).health();
  }

  /** Ends the updates. */
  @Override
  public void close() {
    if (watch != null) {
      watch.close();
    }
  }
}
