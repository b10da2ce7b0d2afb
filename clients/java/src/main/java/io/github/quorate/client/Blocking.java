package io.github.quorate.client;

import io.github.quorate.client.internal.Calls;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/** Waits in the calling thread. */
final class Blocking {
  private static final Duration NO_LIMIT = Duration.ofNanos(Long.MAX_VALUE);

  private Blocking() {}

  /**
   * Returns the result of a future. A failure is thrown with the stack trace of the caller, and an
   * interrupt cancels the future.
   */
  static <T> T await(CompletableFuture<T> future) {
    return await(future, NO_LIMIT);
  }

  /** Does the same as {@link #await(CompletableFuture)}, but fails after a time. */
  static <T> T await(CompletableFuture<T> future, Duration timeout) {
    try {
      // A wait with a time limit costs a timer in the kernel.
      return timeout.equals(NO_LIMIT)
          ? future.get()
          : future.get(TimeUnit.NANOSECONDS.convert(timeout), TimeUnit.NANOSECONDS);
    } catch (InterruptedException e) {
      future.cancel(true);
      QuorateException failure = interrupted();
      throw Calls.isInDoubt(future)
          ? QuorateException.of(failure.failure().withMaybeApplied(true))
          : failure;
    } catch (ExecutionException | CancellationException | TimeoutException e) {
      throw rethrown(e);
    }
  }

  /**
   * Does the same as {@link #await(CompletableFuture, Duration)}, for work that repeats failed
   * attempts. After the time, throws the last failure, if there is one.
   */
  static <T> T await(
      CompletableFuture<T> work, Duration timeout, Supplier<Optional<Failure>> lastFailure) {
    try {
      return await(work, timeout);
    } catch (QuorateException e) {
      Optional<Failure> last = e.reason() == Reason.TIMEOUT ? lastFailure.get() : Optional.empty();
      throw last.map(QuorateException::of).orElse(e);
    }
  }

  /** Does the same as {@link #await}, but ignores interrupts: for releasing resources. */
  static <T> T awaitUninterruptibly(CompletableFuture<T> future) {
    try {
      return future.join();
    } catch (CompletionException | CancellationException e) {
      throw rethrown(e);
    }
  }

  /** Takes the next element of a queue, and waits for it if necessary. */
  static <T> T take(BlockingQueue<T> queue) {
    try {
      return queue.take();
    } catch (InterruptedException e) {
      throw interrupted();
    }
  }

  static void sleep(Duration time) {
    try {
      TimeUnit.NANOSECONDS.sleep(time.toNanos());
    } catch (InterruptedException e) {
      throw interrupted();
    }
  }

  private static QuorateException interrupted() {
    Thread.currentThread().interrupt();
    return QuorateException.of(Reason.CLOSED, "the waiting thread was interrupted");
  }

  private static QuorateException rethrown(Exception failure) {
    Throwable cause = failure.getCause() == null ? failure : failure.getCause();
    if (cause instanceof QuorateException known) {
      return QuorateException.of(known.failure());
    }
    if (cause instanceof TimeoutException) {
      return QuorateException.of(Reason.TIMEOUT, "the time limit has passed");
    }
    if (cause instanceof CancellationException) {
      return QuorateException.of(Reason.CLOSED, "the call was cancelled");
    }
    var unexpected = QuorateException.of(Reason.PROTOCOL, cause.toString());
    unexpected.initCause(cause);
    return unexpected;
  }
}
