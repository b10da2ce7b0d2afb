package io.github.quorate.client;

import io.github.quorate.client.internal.Backoff;
import io.github.quorate.client.internal.RequestIds;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * A place in the queue of a lock: an ephemeral sequential znode, as in Curator. Each contender
 * waits only for the one before it.
 */
final class Contender {
  private final Session session;
  private final AsyncZnodeOperations znodes;
  private final Directory directory;

  /** Identifies the znode even if the reply to its creation was lost. */
  private final String guid;

  private boolean mayHaveZnode;

  /** A contender that is locked out could not find its znode again. */
  private Optional<Created> known = Optional.empty();

  Contender(Session session, String path) {
    this(session, path, UUID.randomUUID());
  }

  Contender(Session session, String path, UUID id) {
    this.guid = "_c_" + id + "-";
    this.session = session;
    this.znodes = session.async();
    this.directory = new Directory(znodes, path);
  }

  /** Joins the end of the queue. */
  Created join(Limits limits) {
    var retries = new Retries();
    while (true) {
      mayHaveZnode = true;
      try {
        return directory.create(limits, guid + "lock-", CreateMode.EPHEMERAL_SEQUENTIAL);
      } catch (QuorateException e) {
        if (limits.isOver()) {
          throw e;
        }
        if (e.maybeApplied()) {
          // Another attempt could leave a second znode in the queue, which would block all others.
          Optional<Created> znode = find(limits);
          if (znode.isPresent()) {
            return znode.get();
          }
        }
        mayHaveZnode = false;
        // The search has created a missing directory.
        if (!e.isRetryable() && e.reason() != Reason.NO_PARENT) {
          throw e;
        }
        limits.sleep(retries.waitAfter(e));
      }
    }
  }

  /** Finds the znode after a creation with an unknown result. */
  private Optional<Created> find(Limits limits) {
    markEarlierWritesAsFinished(limits);
    for (Child child : directory.children(limits)) {
      if (child.name().startsWith(guid) && ContenderName.parse(child.name()).isPresent()) {
        String path = directory.join(child.name());
        return limits.retry(() -> znodes.exists(path)).map(stat -> new Created(path, stat));
      }
    }
    return Optional.empty();
  }

  /**
   * Makes a write whose request id says that all earlier writes are finished. The ensemble then
   * rejects delayed copies of them.
   */
  private void markEarlierWritesAsFinished(Limits limits) {
    RequestIds ids = session.calls().ids();
    if (ids != null) {
      long last = ids.last();
      for (int attempt = 1; ids.finishedThrough() < last; attempt++) {
        limits.sleep(Backoff.RETRY.delay(attempt));
      }
    }
    directory.createIfMissing(limits, guid, CreateMode.EPHEMERAL);
    directory.delete(limits, guid);
  }

  /** Waits until no other contender is before this one. */
  void awaitTurn(Limits limits, Created znode) {
    known = Optional.of(znode);
    var retries = new Retries();
    while (true) {
      try {
        awaitEarlier(limits, znode);
        return;
      } catch (QuorateException e) {
        // Every server has these calls, so a proxy has lost its route.
        if (e.reason() != Reason.UNIMPLEMENTED) {
          throw e;
        }
        limits.sleep(retries.waitAfter(e));
      }
    }
  }

  private void awaitEarlier(Limits limits, Created znode) {
    Optional<String> last = Optional.empty();
    int repetitions = 0;
    while (true) {
      Optional<String> previous = previous(limits, znode);
      if (previous.isEmpty()) {
        return;
      }
      // If the caller may not read the znode, its watch ends at once. The wait slows the loop down.
      repetitions = previous.equals(last) ? repetitions + 1 : 0;
      limits.sleep(Backoff.RETRY.delay(repetitions));
      last = previous;
      String path = directory.join(previous.get());
      limits.retry(() -> Deletion.of(session.transport(), path));
    }
  }

  /** Returns the name of the contender before this one. */
  private Optional<String> previous(Limits limits, Created znode) {
    String name = znode.path().substring(znode.path().lastIndexOf('/') + 1);
    List<ContenderName> queue =
        directory.children(limits, Options.RequestFields.of("contender", name)).stream()
            .flatMap(child -> ContenderName.parse(child.name()).stream())
            .toList();
    ContenderName own =
        queue.stream()
            .filter(contender -> directory.join(contender.name()).equals(znode.path()))
            .findAny()
            .orElseThrow(
                () -> QuorateException.of(Reason.NO_NODE, "the znode in the queue was deleted"));
    return queue.stream()
        .filter(contender -> contender.number() < own.number())
        .max(Comparator.comparingLong(ContenderName::number))
        .map(ContenderName::name);
  }

  /**
   * Deletes the znode in the background, since it would block all later contenders. Repeats failed
   * attempts until the session ends.
   */
  void leaveInBackground() {
    if (mayHaveZnode) {
      session.transport().executor().execute(this::leave);
    }
  }

  void leave() {
    Limits limits = Limits.until(session.end());
    var retries = new Retries();
    Duration wait = Duration.ZERO;
    while (!limits.isOver()) {
      try {
        limits.sleep(wait);
        known.or(() -> find(limits)).ifPresent(znode -> limits.await(znodes.delete(znode.path())));
        return;
      } catch (NoNodeException e) {
        return;
      } catch (QuorateException e) {
        if (!limits.isOver()) {
          wait = retries.waitAfter(e);
        }
      }
    }
  }
}
