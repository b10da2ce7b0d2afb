package io.github.quorate.client.internal;

import io.github.quorate.client.internal.proto.CommonProto.Consistency;
import io.github.quorate.client.internal.proto.CommonProto.RequestOptions;
import io.github.quorate.client.internal.proto.CommonProto.ZxidBound;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** What the calls, sessions and watches of a client share. */
public final class Transport implements AutoCloseable {
  private static final AtomicInteger THREADS = new AtomicInteger();

  private final Settings settings;
  private final ExecutorService executor = newExecutor();
  private final Delays delays = new Delays(executor);
  private final Callbacks callbacks = new Callbacks(executor);
  private final ObservedState observed = new ObservedState(System::nanoTime);
  private final ConnectionPool connections;

  public Transport(Settings settings) {
    this.settings = settings;
    var dialer = new Dialer(settings, delays);
    this.connections =
        new ConnectionPool(() -> new ConnectionManager(settings, dialer, delays, observed));
  }

  /**
   * Returns an executor with a thread for each running task, because callbacks can block. Idle
   * threads end.
   */
  private static ExecutorService newExecutor() {
    return new ThreadPoolExecutor(
        0,
        Integer.MAX_VALUE,
        10,
        TimeUnit.SECONDS,
        new SynchronousQueue<>(),
        task -> {
          var thread = new Thread(task, "quorate-client-" + THREADS.incrementAndGet());
          thread.setDaemon(true);
          return thread;
        });
  }

  Settings settings() {
    return settings;
  }

  /** Returns the time limit of calls that set none. */
  public Duration requestTimeout() {
    return settings.requestTimeout();
  }

  ConnectionPool connections() {
    return connections;
  }

  /** Runs callbacks and background work, which may block. */
  public Executor executor() {
    return executor;
  }

  /** Completes futures that can have callbacks of users. */
  Executor callbacks() {
    return callbacks;
  }

  Delays delays() {
    return delays;
  }

  ObservedState observed() {
    return observed;
  }

  /** Returns the newest state that a reply has shown; null before the first reply. */
  public @Nullable ZxidBound newestState() {
    return observed.newest();
  }

  /** Makes a read wait until the server has the newest state that this client has seen. */
  RequestOptions requireNewestState(RequestOptions options) {
    ZxidBound newest = observed.newest();
    if (newest == null || options.getConsistency() == Consistency.CONSISTENCY_LOCAL) {
      return options;
    }
    ZxidBound own = options.getMinZxid();
    boolean isOwnStronger =
        options.hasMinZxid()
            && (own.getClusterId() != newest.getClusterId()
                || Long.compareUnsigned(own.getZxid(), newest.getZxid()) >= 0);
    return isOwnStronger ? options : options.toBuilder().setMinZxid(newest).build();
  }

  /** Ends all calls and streams. */
  @Override
  public void close() {
    connections.close();
  }
}
