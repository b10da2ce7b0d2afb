package io.github.quorate.client;

import io.github.quorate.client.internal.Calls;
import io.github.quorate.client.internal.LongPoll;
import io.github.quorate.client.internal.Messages;
import io.github.quorate.client.internal.Rpc;
import io.github.quorate.client.internal.Upkeep;
import io.github.quorate.client.internal.proto.CommonProto.Consistency;
import io.github.quorate.client.internal.proto.LockProto.Holder;
import io.github.quorate.client.internal.proto.LockProto.ObserveRequest;
import io.github.quorate.client.internal.proto.LockProto.ObserveResponse;
import java.time.Duration;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;

/**
 * The leaders of an election: the present one, and then each other one. An element is empty if
 * there is none. Iterating waits for the next change, until the watch is closed. One thread can
 * iterate, and any thread can close the watch.
 *
 * <p>The watch outlasts all failures, which its {@link #health} shows. It can skip a leader that
 * leads only briefly, or while the program is busy with the previous element.
 */
public final class LeaderWatch implements Iterable<Optional<Leader>>, AutoCloseable {
  /**
   * A server sends nothing while the leader stays, and neither does one that hangs. So the client
   * asks this often.
   */
  private static final Duration QUIET_MAX = Duration.ofSeconds(10);

  /** Time without a message after which the leader is stale: the new call has no reply either. */
  private static final Duration PATIENCE = QUIET_MAX.plusSeconds(3);

  private final Upkeep upkeep;
  private final Calls calls;
  private final String path;
  private final CompletableFuture<Void> closed = new CompletableFuture<>();
  private Optional<Holder> latest;

  /** Whether the program has taken {@code latest}. */
  private boolean isTaken;

  /** Reads the present state. No call is open afterwards, unless the program waits for a change. */
  LeaderWatch(Calls calls, String path) {
    var options = calls.options().toBuilder().setConsistency(Consistency.CONSISTENCY_LINEARIZABLE);
    this.calls = calls.withOptions(options.build());
    this.path = path;
    this.upkeep = new Upkeep(calls.transport(), "the leader of " + path);
    try {
      this.latest = Blocking.await(observe(Duration.ZERO, holder -> true));
      upkeep.confirm();
    } catch (QuorateException e) {
      throw LockAttempt.explainMissingRoute(e);
    }
  }

  Optional<Leader> latest() {
    return latest.map(Messages::leader);
  }

  /** Returns the leaders. The iterator throws a {@link QuorateException} if it cannot continue. */
  @Override
  public Iterator<Optional<Leader>> iterator() {
    return new Iterator<>() {
      @Override
      public boolean hasNext() {
        while (isTaken && !closed.isDone()) {
          awaitChange();
        }
        return !isTaken;
      }

      @Override
      public Optional<Leader> next() {
        if (!hasNext()) {
          throw new NoSuchElementException("the watch was closed");
        }
        isTaken = true;
        return latest();
      }
    };
  }

  private void awaitChange() {
    Optional<Holder> known = latest;
    Predicate<Optional<Holder>> isNews =
        next -> {
          upkeep.confirm();
          upkeep.expect(PATIENCE);
          return !next.equals(known);
        };
    upkeep.expect(PATIENCE);
    try {
      latest =
          Limits.until(closed).keep(upkeep, limits -> limits.await(observe(QUIET_MAX, isNews)));
      isTaken = latest.equals(known);
      if (!isTaken) {
        upkeep.confirm();
      }
    } catch (QuorateException e) {
      upkeep.interrupt(e.failure());
      if (!closed.isDone()) {
        throw e;
      }
    }
  }

  private CompletableFuture<Optional<Holder>> observe(
      Duration wait, Predicate<Optional<Holder>> isAwaited) {
    return calls.poll(
        Rpc.OBSERVE,
        options -> ObserveRequest.newBuilder().setPath(path).setOptions(options).build(),
        new LongPoll<>(wait, state -> isAwaited.test(firstHolder(state))),
        LeaderWatch::firstHolder);
  }

  private static Optional<Holder> firstHolder(ObserveResponse state) {
    return state.getHoldersList().stream().findFirst();
  }

  /** Tells whether the last element is current, while you wait for the next one. */
  public Health health() {
    return upkeep;
  }

  /** Ends the watch, and the loop over it. */
  @Override
  public void close() {
    upkeep.end(null);
    closed.complete(null);
  }
}
