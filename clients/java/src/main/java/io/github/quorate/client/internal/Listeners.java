package io.github.quorate.client.internal;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Passes values to listeners of the program, one after the other, without waiting for them. */
public final class Listeners<T> {
  private static final Logger log = LoggerFactory.getLogger(Listeners.class);

  private final Executor executor;
  private final List<Consumer<? super T>> listeners = new CopyOnWriteArrayList<>();

  /** Is complete when the listeners have handled all earlier values. */
  private CompletableFuture<Void> done = CompletableFuture.completedFuture(null);

  public Listeners(Executor executor) {
    this.executor = executor;
  }

  public void add(Consumer<? super T> listener) {
    listeners.add(listener);
  }

  public synchronized void publish(T value) {
    if (!listeners.isEmpty()) {
      done = done.thenRunAsync(() -> listeners.forEach(each -> pass(value, each)), executor);
    }
  }

  private void pass(T value, Consumer<? super T> listener) {
    try {
      listener.accept(value);
    } catch (RuntimeException | Error e) {
      // An exception would end all later notifications.
      log.warn("listener failed", e);
    }
  }
}
