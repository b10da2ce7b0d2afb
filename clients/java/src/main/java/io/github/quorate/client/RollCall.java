package io.github.quorate.client;

import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** One read tells all locks of a session that have no watch whether their znodes still exist. */
final class RollCall {
  private static final Duration INTERVAL = Duration.ofSeconds(5);

  private @Nullable CompletableFuture<Predicate<String>> round;

  /** Returns which znodes the next round does not find. Never fails. */
  synchronized CompletableFuture<Predicate<String>> next(Session session) {
    if (round == null || round.isDone()) {
      var later =
          CompletableFuture.delayedExecutor(
              INTERVAL.toNanos(), TimeUnit.NANOSECONDS, session.transport().executor());
      round =
          CompletableFuture.completedFuture(session)
              .thenComposeAsync(Session::ephemeralsAsync, later)
              .<Predicate<String>>thenApply(paths -> Predicate.not(Set.copyOf(paths)::contains))
              // If the list is too long for a reply, each lock has to look by itself.
              .exceptionally(failure -> path -> isTooLarge(failure));
    }
    return round;
  }

  private static boolean isTooLarge(Throwable failure) {
    return failure.getCause() instanceof QuorateException e && e.reason() == Reason.TOO_LARGE;
  }
}
