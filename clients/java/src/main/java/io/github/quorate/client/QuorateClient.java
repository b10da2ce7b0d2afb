package io.github.quorate.client;

import io.github.quorate.client.Options.WatchOption;
import io.github.quorate.client.internal.Calls;
import io.github.quorate.client.internal.Rpc;
import io.github.quorate.client.internal.Settings;
import io.github.quorate.client.internal.Transport;
import io.github.quorate.client.internal.proto.SessionProto.EndSessionRequest;
import io.github.quorate.client.internal.proto.SessionProto.ListSessionsRequest;
import io.github.quorate.client.internal.proto.SessionProto.ListSessionsResponse;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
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

  /** What has to end while the sessions still exist. */
  final Set<Runnable> beforeClose = ConcurrentHashMap.newKeySet();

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

  /**
   * Returns a client with the settings of the command line: see {@link ClientBuilder#fromEnv()}.
   */
  public static QuorateClient fromEnv() {
    return builder().fromEnv().build();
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

  /** For operators: lists the sessions of all clients. Needs the scope {@code cluster:read}. */
  public List<Long> sessionIds() {
    List<Long> ids = new ArrayList<>();
    ListSessionsResponse page;
    do {
      var request =
          ListSessionsRequest.newBuilder().setAfter(ids.isEmpty() ? 0 : ids.get(ids.size() - 1));
      page =
          Blocking.await(calls.call(Rpc.LIST_SESSIONS, options -> request.build(), reply -> reply));
      page.getSessionsList().forEach(session -> ids.add(session.getSessionId()));
    } while (page.getMore());
    return ids;
  }

  /**
   * For operators: ends the session of any client. Needs the scope {@code cluster:admin}.
   *
   * @throws SessionExpiredException if the session has already ended
   */
  public void endSession(long id) {
    var request = EndSessionRequest.newBuilder().setSessionId(id).build();
    Blocking.await(calls.call(Rpc.END_SESSION, options -> request, reply -> reply));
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

  /**
   * Returns a candidate for the election at a path. It stands when you {@link Candidate#run} it.
   */
  public Candidate candidate(String path) {
    return new Candidate(this, path);
  }

  /** Returns the services below a path. */
  public Services services(String path) {
    return new Services(this, path);
  }

  /**
   * Lets grpc-java resolve targets such as {@code quorate:///services/search}, until this client is
   * closed. Calls go to the instances in turn. A channel keeps its own service config and policy if
   * you build it with {@code disableServiceConfigLookUp()}.
   *
   * @throws IllegalStateException if the scheme {@code quorate} already has a resolver
   */
  public void registerGrpcResolver() {
    registerGrpcResolver("quorate", Map.of());
  }

  /**
   * Does the same as {@link #registerGrpcResolver()}.
   *
   * @param scheme in lower case; each client of a process needs its own
   * @param serviceConfig takes the place of the {@code defaultServiceConfig} of the channels
   */
  public void registerGrpcResolver(String scheme, Map<String, ?> serviceConfig) {
    beforeClose.add(GrpcResolverProvider.register(transport, scheme, serviceConfig));
  }

  Transport transport() {
    return transport;
  }

  /** Stops all candidates, closes all sessions, and ends all calls and watches. */
  @Override
  public void close() {
    beforeClose.forEach(Runnable::run);
    CompletableFuture<?>[] closing =
        sessions.stream().map(Session::startClosing).toArray(CompletableFuture[]::new);
    Blocking.awaitUninterruptibly(CompletableFuture.allOf(closing));
    transport.close();
  }
}
