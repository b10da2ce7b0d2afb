package io.github.quorate.client;

import io.github.quorate.client.internal.Calls;
import io.github.quorate.client.internal.LongPoll;
import io.github.quorate.client.internal.Messages;
import io.github.quorate.client.internal.Rpc;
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
 * <p>The watch continues by itself when a connection or a server fails. It can skip a leader that
 * leads only briefly, or while the program is busy with the previous element.
 */
public final class LeaderWatch implements Iterable<Optional<Leader>>, AutoCloseable {
  /**
   * A server sends nothing while the leader stays, and neither does one that hangs. So the client
   * asks this often.
   */
  private static final Duration QUIET_MAX = Duration.ofSeconds(10);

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
    try {
      this.latest = Blocking.await(observe(Duration.ZERO, holder -> true));
    } catch (QuorateException e) {
      throw LockAttempt.explainOldServer(e);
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
    try {
      latest = Limits.until(closed).retry(() -> observe(QUIET_MAX, next -> !next.equals(known)));
      isTaken = latest.equals(known);
    } catch (QuorateException e) {
      if (!closed.isDone()) {
        throw LockAttempt.explainOldServer(e);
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

  /** Ends the watch, and the loop over it. */
  @Override
  public void close() {
    closed.complete(null);
  }
}
