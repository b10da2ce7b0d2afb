package io.github.quorate.client.internal;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Completes the futures of users, whose callbacks can block. A message with a thousand replies
 * needs few threads, and yet no task waits for another: while tasks wait, a spare thread is on its
 * way to them.
 */
final class Callbacks implements Executor {
  private final Executor threads;
  private final Queue<Runnable> tasks = new ArrayDeque<>();

  /** Whether a thread was asked to run tasks, and has not taken its first one. */
  private boolean hasSpare;

  /**
   * Creates an empty queue.
   *
   * @param threads starts each of its tasks at once
   */
  Callbacks(Executor threads) {
    this.threads = threads;
  }

  @Override
  public void execute(Runnable task) {
    synchronized (this) {
      tasks.add(task);
    }
    startSpareIfNeeded();
  }

  private void startSpareIfNeeded() {
    synchronized (this) {
      if (hasSpare || tasks.isEmpty()) {
        return;
      }
      hasSpare = true;
    }
    threads.execute(this::runTasks);
  }

  private void runTasks() {
    synchronized (this) {
      hasSpare = false;
    }
    for (Runnable task = poll(); task != null; task = poll()) {
      startSpareIfNeeded();
      task.run();
      // An interrupt was meant for that task.
      Thread.interrupted();
    }
  }

  private synchronized @Nullable Runnable poll() {
    return tasks.poll();
  }
}
