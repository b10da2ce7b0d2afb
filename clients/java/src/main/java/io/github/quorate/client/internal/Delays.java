package io.github.quorate.client.internal;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Continues work after a time, on the threads of a client. {@link CompletableFuture#orTimeout}
 * would run callbacks, which can block, in the thread of all timers of the JVM.
 */
record Delays(Executor executor) {
  /** Returns a future that is complete after a time. */
  CompletableFuture<Void> after(Duration delay) {
    return delay.isZero()
        ? CompletableFuture.completedFuture(null)
        : CompletableFuture.runAsync(
            () -> {},
            CompletableFuture.delayedExecutor(delay.toNanos(), TimeUnit.NANOSECONDS, executor));
  }

  /** Runs a task after a time. Unlike in a future, its exceptions reach the thread's handler. */
  void run(Duration delay, Runnable task) {
    CompletableFuture.delayedExecutor(delay.toNanos(), TimeUnit.NANOSECONDS, executor)
        .execute(task);
  }

  /** Runs a task after a time, unless the work is done before. */
  void runUnlessDone(CompletableFuture<?> work, Duration delay, Runnable task) {
    if (work.isDone()) {
      return;
    }
    var timer =
        new CompletableFuture<Boolean>()
            .completeOnTimeout(true, delay.toNanos(), TimeUnit.NANOSECONDS);
    timer.thenAccept(
        hasPassed -> {
          if (hasPassed) {
            executor.execute(task);
          }
        });
    work.whenComplete((done, failure) -> timer.complete(false));
  }

  /** Lets work fail with a {@link TimeoutException} after a time. Returns the work. */
  <T> CompletableFuture<T> limit(CompletableFuture<T> work, Duration time) {
    runUnlessDone(work, time, () -> work.completeExceptionally(new TimeoutException()));
    return work;
  }
}
