package io.github.quorate.client;

import io.github.quorate.client.Options.WatchOption;
import io.github.quorate.client.internal.Calls;
import io.github.quorate.client.internal.Settings;
import io.github.quorate.client.internal.Transport;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreate;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/**
 * A client of an ensemble. Thread-safe; a program usually needs one.
 *
 * <p>The client connects on first use, to any server that it can reach, and to another one when
 * that server fails. It never returns an older state than before, except with {@link
 * Consistency#LOCAL}.
 */
public final class QuorateClient implements ZnodeOperations, AutoCloseable {
  private final Transport transport;
  private final Calls calls;
  private final Set<Session> sessions = ConcurrentHashMap.newKeySet();

  QuorateClient(Settings settings) {
    this.transport = new Transport(settings);
    this.calls = new Calls(transport);
  }

  /**
   * Returns a client with default settings.
   *
   * @param addresses {@code host:port} of each server's gRPC API, with {@code https://} for TLS.
   *     Default: {@code 127.0.0.1:7181}
   */
  public static QuorateClient connect(String... addresses) {
    return builder().addresses(addresses).build();
  }

  /** Returns the settings of a new client. */
  public static ClientBuilder builder() {
    return new ClientBuilder();
  }

  @Override
  public AsyncZnodeOperations async() {
    return new ZnodeCalls(calls);
  }

  /**
   * Opens a session, which keeps itself alive until it is closed.
   *
   * @param timeout the session expires when the ensemble cannot be reached for this time: 1 s to
   *     300 s
   */
  public Session openSession(Duration timeout) {
    return openSession(timeout, Limits.until(new CompletableFuture<>()));
  }

  Session openSession(Duration timeout, Limits limits) {
    Session session = Session.open(calls, timeout, limits, sessions::remove);
    sessions.add(session);
    return session;
  }

  /**
   * Watches a znode. Returns when the watch has started: it has all changes after this call, each
   * exactly once and in order, also when servers fail.
   */
  public Watch watch(String path, WatchOption... options) {
    var request = Options.apply(WatchCreate.newBuilder().setPath(path), (Object[]) options);
    return Watch.start(transport, request.build(), calls.timeout());
  }

  /** Follows a znode in memory. Returns when the present state is known. */
  public Cache cache(String path) {
    return Cache.start(transport, path, Cache.Scope.ZNODE, calls.timeout());
  }

  /** Follows the children of a znode, with their data, in memory. */
  public Cache cacheChildren(String path) {
    return Cache.start(transport, path, Cache.Scope.CHILDREN, calls.timeout());
  }

  /** Follows a znode and its descendants in memory. */
  public Cache cacheTree(String path) {
    return Cache.start(transport, path, Cache.Scope.TREE, calls.timeout());
  }

  /**
   * Follows the value in a znode in memory, for frequent reads such as those of a configuration.
   *
   * @param decode converts the text of the znode. If it throws an exception, the last valid value
   *     stays
   */
  public <T> CachedValue<T> cache(String path, Function<String, T> decode) {
    return CachedValue.start(transport, path, calls.timeout(), decode);
  }

  /**
   * Returns who leads the election at a path; empty if there is no leader. This read is
   * linearizable.
   */
  public Optional<Leader> leader(String path) {
    try (LeaderWatch leaders = followLeader(path)) {
      return leaders.latest();
    }
  }

  /** Follows who leads the election at a path. Returns when the present state is known. */
  public LeaderWatch followLeader(String path) {
    return new LeaderWatch(calls, path);
  }

  /** Returns the services below a path. */
  public Services services(String path) {
    return new Services(this, path);
  }

  Transport transport() {
    return transport;
  }

  /** Closes all sessions, and ends all calls and watches. */
  @Override
  public void close() {
    CompletableFuture<?>[] closing =
        sessions.stream().map(Session::startClosing).toArray(CompletableFuture[]::new);
    Blocking.awaitUninterruptibly(CompletableFuture.allOf(closing));
    transport.close();
  }
}
