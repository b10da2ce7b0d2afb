package io.github.quorate.client.internal;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * One timer for many deadlines, so that a call needs no scheduled task. It runs its task at the
 * earliest of them and forgets the others: the task has to set the next one.
 */
final class Alarm {
  private final Delays delays;
  private final Runnable task;

  /** Completing this future stops the timer; null if none runs. */
  private @Nullable CompletableFuture<Void> timer;

  private long ringsAt;

  Alarm(Delays delays, Runnable task) {
    this.delays = delays;
    this.task = task;
  }

  /** Lets the task run no later than at this time of {@link System#nanoTime}. */
  synchronized void ringBy(long time) {
    if (timer != null && ringsAt - time <= 0) {
      return;
    }
    cancel();
    var started = new CompletableFuture<Void>();
    timer = started;
    ringsAt = time;
    delays.runUnlessDone(started, Duration.ofNanos(time - System.nanoTime()), this::ring);
  }

  synchronized void cancel() {
    if (timer != null) {
      timer.complete(null);
      timer = null;
    }
  }

  private void ring() {
    cancel();
    task.run();
  }
}
