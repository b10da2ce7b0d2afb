package io.github.quorate.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.quorate.client.internal.Listeners;
import io.github.quorate.client.internal.Upkeep;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A candidate that stands again after each term, through lost sessions and outages. It takes part
 * in the same elections as {@link Session#lead} and {@code quorate elect}.
 *
 * <p>Each term has its own session, which is closed only after the work has returned.
 */
public final class Candidate implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(Candidate.class);

  /** Keeps work that returns at once from causing a busy loop. */
  private static final Duration PAUSE = Duration.ofSeconds(1);

  private final QuorateClient client;
  private final String path;
  private final Listeners<Optional<Failure>> listeners;

  /** Fails when the candidate has to stop. */
  private final CompletableFuture<Void> stop = new CompletableFuture<>();

  /** Has the reason when the last term is over. */
  private final CompletableFuture<Throwable> ended = new CompletableFuture<>();

  private final Set<Reason> mayPass = EnumSet.of(Reason.NO_NODE, Reason.DISK_FULL);
  private byte @Nullable [] data;
  private Duration sessionTimeout = Duration.ofSeconds(10);
  private volatile @Nullable Thread worker;
  private volatile boolean isClosed;

  Candidate(QuorateClient client, String path) {
    this.client = client;
    this.path = path;
    this.listeners = new Listeners<>(client.transport().executor());
  }

  /** Sets what others read with {@link QuorateClient#leader}: at most 64 KiB. */
  public Candidate data(byte[] bytes) {
    data = bytes.clone();
    return this;
  }

  /** Does the same as {@link #data(byte[])}, with text in UTF-8. */
  public Candidate data(String text) {
    return data(text.getBytes(UTF_8));
  }

  /** Sets the time until another candidate leads if this process fails. Default: 10 s. */
  public Candidate sessionTimeout(Duration timeout) {
    sessionTimeout = timeout;
    return this;
  }

  /** Tells a listener why the candidate stands again; empty if the work has simply returned. */
  public Candidate onStandAgain(Consumer<Optional<Failure>> listener) {
    listeners.add(listener);
    return this;
  }

  /**
   * Does some work whenever this candidate leads. Returns after {@link #close}.
   *
   * @param work runs in another thread, which is interrupted when leadership is lost or in doubt,
   *     and when the candidate has to stop
   * @throws QuorateException after a failure that waiting cannot mend; with {@link Reason#CLOSED}
   *     if the client is closed or the calling thread is interrupted
   * @throws E if the work fails while it leads
   */
  @SuppressWarnings("unchecked") // The cast is erased, so unchecked exceptions pass as well.
  public <E extends Exception> void run(Session.LeaderWork<E> work) throws E {
    // In the calling thread, the work could take the caller's interrupt for a loss, and swallow it.
    var thread = new Thread(() -> ended.complete(standUntilFailure(work)), "quorate-candidate");
    synchronized (this) {
      if (worker != null) {
        throw new IllegalStateException("a candidate runs only once: create another one");
      }
      worker = thread;
    }
    Runnable onClose = () -> stopAndWait("the client was closed");
    client.beforeClose.add(onClose);
    thread.start();
    try {
      Blocking.await(ended.copy());
    } catch (QuorateException interrupted) {
      stop.completeExceptionally(interrupted);
    }
    Throwable failure = ended.join();
    client.beforeClose.remove(onClose);
    if (failure instanceof Error error) {
      throw error;
    }
    if (!(isClosed
        && failure instanceof QuorateException known
        && known.reason() == Reason.CLOSED)) {
      throw (E) failure;
    }
  }

  private Throwable standUntilFailure(Session.LeaderWork<?> work) {
    try {
      while (true) {
        Optional<QuorateException> reason = stand(work);
        if (!stop.isDone()) {
          reason.ifPresent(
              e ->
                  log.warn(
                      "standing again path={} error={} work_errors={}",
                      path,
                      e.failure(),
                      List.of(e.getSuppressed())));
          listeners.publish(reason.map(QuorateException::failure));
        }
        Limits.until(stop).sleep(PAUSE);
      }
    } catch (Exception | Error e) {
      return e;
    }
  }

  /** Takes part in one election. Returns a failure that allows another one, and throws others. */
  private Optional<QuorateException> stand(Session.LeaderWork<?> work) throws Exception {
    Lock lock = null;
    try (Session session = client.openSession(sessionTimeout, Limits.until(stop))) {
      // A token that has worked may be renewed late.
      mayPass.add(Reason.AUTH_FAILED);
      Limits limits =
          Limits.until(CompletableFuture.anyOf(session.loss(), stop).thenAccept(x -> {}));
      lock =
          data == null
              ? Lock.acquire(session, path, limits)
              : LockAttempt.exclusive(session, path).withData(data).take(limits);
      return lead(work, session, lock, limits);
    } catch (QuorateException e) {
      if (lock == null && (Upkeep.passesSoon(e.failure()) || mayPass.contains(e.reason()))) {
        return Optional.of(e);
      }
      throw e;
    }
  }

  private static Optional<QuorateException> lead(
      Session.LeaderWork<?> work, Session session, Lock lock, Limits limits) throws Exception {
    try {
      LossInterrupt.run(lock.lost(), () -> work.run(lock));
      // Work that polls `isHeld` can return before the interrupt.
      return confirm(session, lock, limits);
    } catch (Exception e) {
      if (lock.lost().isDone() && e instanceof QuorateException loss) {
        return Optional.of(loss);
      }
      // A fenced write can fail before the client hears of the loss.
      QuorateException loss = confirm(session, lock, limits).orElseThrow(() -> e);
      loss.addSuppressed(e);
      return Optional.of(loss);
    } finally {
      lock.markAsReleased();
    }
  }

  /** Asks the ensemble whether the work has led to its end. Returns the reason if not. */
  private static Optional<QuorateException> confirm(Session session, Lock lock, Limits limits) {
    try {
      if (lock.markAsReleased()) {
        limits.retry(
            () -> session.async().withConsistency(Consistency.LINEARIZABLE).get(lock.path()));
      }
      return Optional.empty();
    } catch (QuorateException e) {
      return Optional.of(e);
    }
  }

  /**
   * Interrupts the work, and gives leadership up as soon as the work has returned. Waits for that,
   * but at most for the session timeout.
   */
  @Override
  public void close() {
    isClosed = true;
    stopAndWait("the candidate was closed");
  }

  private void stopAndWait(String why) {
    stop.completeExceptionally(QuorateException.of(Reason.CLOSED, why));
    if (worker != null && !Thread.currentThread().equals(worker)) {
      ended.copy().completeOnTimeout(null, sessionTimeout.toMillis(), TimeUnit.MILLISECONDS).join();
    }
  }
}
