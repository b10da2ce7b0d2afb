package io.github.quorate.client;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The locks that a session holds, so that a wait for one of them does not go unnoticed. Locks are
 * not reentrant. Such a wait is no error, because threads may share a session, and another one may
 * be the holder.
 */
final class HeldLocks {
  private static final Logger log = LoggerFactory.getLogger(HeldLocks.class);

  private record Key(String directory, boolean isShared) {}

  private final Map<Key, Integer> counts = new ConcurrentHashMap<>();

  /** Counts the lock of a znode as held until the returned action is run. */
  Runnable add(String znode, boolean isShared) {
    var key = new Key(znode.substring(0, znode.lastIndexOf('/')), isShared);
    counts.merge(key, 1, Integer::sum);
    return () -> counts.computeIfPresent(key, (same, count) -> count > 1 ? count - 1 : null);
  }

  void warnIfBlocking(String path, boolean isShared) {
    if (blocks(path, isShared)) {
      log.warn("waiting for a lock that this session holds; locks are not reentrant path={}", path);
    }
  }

  boolean blocks(String path, boolean isShared) {
    String directory = path.endsWith("/") ? path.substring(0, path.length() - 1) : path;
    return counts.containsKey(new Key(directory, /* isShared= */ false))
        || (!isShared && counts.containsKey(new Key(directory, /* isShared= */ true)));
  }
}
