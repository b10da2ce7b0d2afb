package io.github.quorate.client;

import io.github.quorate.client.internal.Calls;
import io.github.quorate.client.internal.Upkeep;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * How long a recipe waits: until a deadline, or until a signal such as the loss of its session.
 *
 * @param signal ends all waits when it completes; after a failure, the waits throw its exception
 * @param deadline by {@link System#nanoTime}
 */
record Limits(CompletableFuture<Void> signal, long deadline) {
  private static final Duration FOREVER = Duration.ofDays(36_500);

  static Limits until(CompletableFuture<Void> signal) {
    return until(signal, FOREVER);
  }

  static Limits until(CompletableFuture<Void> signal, Duration timeout) {
    Duration limited = timeout.compareTo(FOREVER) < 0 ? timeout : FOREVER;
    return new Limits(signal, System.nanoTime() + limited.toNanos());
  }

  /** Waits for work. Cancels the work if the deadline or the signal comes first. */
  <T> T await(CompletableFuture<T> work) {
    CompletableFuture<T> first =
        CompletableFuture.anyOf(work, signal)
            .thenCompose(done -> work.isDone() ? work : cancelled());
    try {
      return Blocking.await(first, Duration.ofNanos(deadline - System.nanoTime()));
    } catch (QuorateException e) {
      work.cancel(true);
      throw Calls.isInDoubt(work) ? QuorateException.of(e.failure().withMaybeApplied(true)) : e;
    }
  }

  private static <T> CompletableFuture<T> cancelled() {
    return CompletableFuture.failedFuture(
        QuorateException.of(Reason.CLOSED, "the wait was cancelled"));
  }

  /** Waits for a time. */
  void sleep(Duration time) {
    if (!time.isZero()) {
      await(
          new CompletableFuture<Void>()
              .completeOnTimeout(null, time.toNanos(), TimeUnit.NANOSECONDS));
    }
  }

  /** Repeats a call, which must be harmless to repeat, until it succeeds or fails permanently. */
  <T> T retry(Supplier<CompletableFuture<T>> call) {
    var retries = new Retries();
    while (true) {
      try {
        return await(call.get());
      } catch (QuorateException e) {
        if (!e.isRetryable() || isOver()) {
          throw e;
        }
        sleep(retries.waitAfter(e));
      }
    }
  }

  /** Repeats the attempt of a consumer, for as long as its upkeep allows. */
  <T> T keep(Upkeep upkeep, Function<Limits, T> attempt) {
    while (true) {
      try {
        return attempt.apply(this);
      } catch (QuorateException e) {
        if (isOver() || Thread.currentThread().isInterrupted()) {
          throw e;
        }
        await(upkeep.recover(e.failure(), Upkeep.passesSoon(e.failure())).orElseThrow(() -> e));
      }
    }
  }

  boolean isOver() {
    return signal.isDone() || deadline - System.nanoTime() <= 0;
  }
}
