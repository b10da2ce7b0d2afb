package io.github.quorate.client;

import io.github.quorate.client.internal.Transport;
import io.github.quorate.client.internal.Upkeep;
import io.github.quorate.client.internal.WatchListener;
import io.github.quorate.client.internal.WatchStream;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreate;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The events of a watch. Iterating waits for the next event, until the watch is closed.
 *
 * <p>The watch continues by itself when a connection or a server fails. Events that the program has
 * not taken stay on the server, so a slow program delays only its own watch.
 */
public final class Watch implements Iterable<Event>, AutoCloseable {
  private final Buffer buffer = new Buffer();
  private final Upkeep upkeep;
  private final WatchStream stream;

  private Watch(Transport transport, WatchCreate request) {
    this.upkeep = new Upkeep(transport, "the watch of " + request.getPath());
    this.stream = WatchStream.open(transport, request, buffer, upkeep);
  }

  static Watch start(Transport transport, WatchCreate request, Duration timeout) {
    var watch = new Watch(transport, request);
    try {
      Blocking.await(watch.buffer.started, timeout, watch.stream::lastFailure);
      return watch;
    } catch (QuorateException e) {
      watch.close();
      throw e;
    }
  }

  /**
   * Waits for the next event.
   *
   * @return the event; empty if the watch was closed
   * @throws QuorateException if the watch cannot continue
   */
  public Optional<Event> next() {
    if (buffer.items.isEmpty()) {
      stream.readNext();
    }
    Item item = Blocking.take(buffer.items);
    if (item.event != null) {
      return Optional.of(item.event);
    }
    // The end stays for later calls.
    buffer.items.add(item);
    if (item.failure != null) {
      throw QuorateException.of(item.failure.failure());
    }
    return Optional.empty();
  }

  /** Returns the events from the next one on, with the exceptions of {@link #next}. */
  @Override
  public Iterator<Event> iterator() {
    return new Iterator<>() {
      private Optional<Event> next = Optional.empty();

      @Override
      public boolean hasNext() {
        if (next.isEmpty()) {
          next = Watch.this.next();
        }
        return next.isPresent();
      }

      @Override
      public Event next() {
        if (!hasNext()) {
          throw new NoSuchElementException("the watch was closed");
        }
        Event event = next.orElseThrow();
        next = Optional.empty();
        return event;
      }
    };
  }

  /**
   * Passes each event to a listener, one after the other, in one task of the executor.
   *
   * @return a future that is complete when the watch was closed, and fails if it cannot continue
   */
  public CompletableFuture<Void> listen(Executor executor, Consumer<Event> listener) {
    return CompletableFuture.runAsync(() -> forEach(listener), executor);
  }

  /** Returns the zxid after which the watch has all changes. */
  long startZxid() {
    return buffer.started.join();
  }

  /** Returns the zxid up to which all events have arrived. */
  long zxid() {
    return stream.zxid();
  }

  /** Tells whether the watch is current. */
  public Health health() {
    return upkeep;
  }

  /** Ends the watch. */
  @Override
  public void close() {
    stream.close();
  }

  /** An event, or the end of the watch, which can have a failure as its reason. */
  private record Item(@Nullable Event event, @Nullable QuorateException failure) {}

  /** Events that have arrived and were not taken. */
  private static final class Buffer implements WatchListener {
    private final CompletableFuture<Long> started = new CompletableFuture<>();
    private final BlockingQueue<Item> items = new LinkedBlockingQueue<>();

    @Override
    public void onStarted(long zxid) {
      started.complete(zxid);
    }

    @Override
    public boolean onEvents(List<Event> events) {
      events.forEach(event -> items.add(new Item(event, null)));
      return false;
    }

    @Override
    public void onEnd(@Nullable QuorateException failure) {
      started.completeExceptionally(
          failure == null ? QuorateException.of(Reason.CLOSED, "the watch was closed") : failure);
      items.add(new Item(null, failure));
    }
  }
}
