package io.github.quorate.client;

import io.github.quorate.client.internal.Transport;
import io.github.quorate.client.internal.Upkeep;
import io.github.quorate.client.internal.WatchListener;
import io.github.quorate.client.internal.WatchStream;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreate;
import io.github.quorate.client.internal.proto.WatchProto.WatchKind;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The watch that feeds an in-memory copy: with the present state, and then with all changes. */
final class CacheWatch implements WatchListener, AutoCloseable {
  /** A first state that breaks off more often than this no longer counts as progress. */
  private static final int RESETS_MAX = 3;

  private final Transport transport;
  private final WatchCreate request;
  private final Consumer<List<Event>> events;
  private final Upkeep upkeep;
  private final CompletableFuture<Void> ready = new CompletableFuture<>();
  private volatile @Nullable WatchStream stream;
  private volatile boolean isClosed;

  // These describe the first state.
  private final AtomicInteger resets = new AtomicInteger();
  private volatile long progressedAtNanos = System.nanoTime();

  private CacheWatch(
      Transport transport, String path, WatchKind kind, Consumer<List<Event>> events) {
    this.transport = transport;
    this.request =
        WatchCreate.newBuilder()
            .setPath(path)
            .setKind(kind)
            .setSendInitial(true)
            .setWithData(true)
            .build();
    this.events = events;
    this.upkeep = Upkeep.ofCache(transport, path);
  }

  /**
   * Starts the watch. Returns when the present state has arrived.
   *
   * @param timeout begins anew whenever more of the state has arrived
   * @param failFast whether the start fails as soon as no address accepts a connection
   * @param events receives the events, in lists of whole transactions
   */
  static CacheWatch start(
      Transport transport,
      String path,
      WatchKind kind,
      Duration timeout,
      boolean failFast,
      Consumer<List<Event>> events) {
    var watch = new CacheWatch(transport, path, kind, events);
    if (failFast) {
      watch.upkeep.onChange(
          stale ->
              stale
                  .filter(it -> it.failure().reason() == Reason.UNREACHABLE)
                  .map(it -> QuorateException.of(it.failure()))
                  .ifPresent(watch.ready::completeExceptionally));
    }
    try {
      watch.awaitState(timeout, watch.open());
      return watch;
    } catch (QuorateException e) {
      watch.close();
      throw e;
    }
  }

  private void awaitState(Duration timeout, WatchStream opened) {
    Duration left = timeout;
    while (true) {
      try {
        Blocking.await(ready, left, opened::lastFailure);
        return;
      } catch (QuorateException e) {
        var waited = Duration.ofNanos(System.nanoTime() - progressedAtNanos);
        if (ready.isCompletedExceptionally() || waited.compareTo(timeout) >= 0) {
          throw e;
        }
        left = timeout.minus(waited);
      }
    }
  }

  private void recordProgress(Event event) {
    if (event.type() == Event.Type.RESET) {
      resets.incrementAndGet();
    } else if (resets.get() <= RESETS_MAX) {
      progressedAtNanos = System.nanoTime();
    }
  }

  /** Loads the present state, because a caller that was refused may have other rights now. */
  private synchronized WatchStream open() {
    events.accept(List.of(new Event(Event.Type.RESET, request.getPath(), 0, 0, null, null, null)));
    WatchStream opened = WatchStream.open(transport, request, this, upkeep);
    stream = opened;
    if (isClosed) {
      opened.close();
    }
    return opened;
  }

  Health health() {
    return upkeep;
  }

  @Override
  public boolean keepsCopy() {
    return true;
  }

  @Override
  public void onStarted(long zxid) {}

  @Override
  public boolean onEvents(List<Event> next) {
    if (!ready.isDone()) {
      next.forEach(this::recordProgress);
    }
    events.accept(next);
    if (next.stream().anyMatch(event -> event.type() == Event.Type.SYNCED)) {
      upkeep.confirm();
      ready.complete(null);
    }
    return true;
  }

  @Override
  public void onEnd(@Nullable QuorateException failure) {
    if (failure != null) {
      ready.completeExceptionally(failure);
      upkeep
          .recover(failure.failure(), /* canStart= */ false)
          .ifPresentOrElse(
              pause -> pause.thenRunAsync(this::open, transport.executor()),
              () -> upkeep.end(failure.failure()));
    } else {
      upkeep.end(null);
    }
  }

  @Override
  public void close() {
    isClosed = true;
    upkeep.end(null);
    WatchStream last = stream;
    if (last != null) {
      last.close();
    }
  }
}
