package io.github.quorate.client.internal;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * What the replies on a connection show about its servers.
 *
 * <p>A connection is <i>balanced</i> if a proxy passes its streams to different servers. A stream
 * that fails there is replaced alone. A new connection would spread all streams over all servers
 * again, so one of them would meet the faulty server each time.
 */
final class ServersBehind {
  private final Set<ResumableStream> resumable = new HashSet<>();
  private int firstId;
  private boolean isBalanced;
  private boolean hasServed;
  private long servedAt;

  /**
   * Records the header of a message.
   *
   * @param id 0 if the message names no server
   * @param isServing whether the message shows that the server has a leader, and can serve
   */
  synchronized void record(int id, boolean isServing) {
    if (firstId == 0) {
      firstId = id;
    }
    isBalanced |= id != 0 && id != firstId;
    if (isServing) {
      hasServed = true;
      servedAt = System.nanoTime();
    }
  }

  /** Adds a stream. It has to be removed at its end. */
  synchronized void add(ResumableStream stream) {
    resumable.add(stream);
  }

  synchronized void remove(ResumableStream stream) {
    resumable.remove(stream);
  }

  /** Removes and returns the streams of a server, if the connection is balanced. 0 is no server. */
  synchronized List<ResumableStream> takeStreamsOf(int id) {
    if (!isBalanced || id == 0) {
      return List.of();
    }
    List<ResumableStream> taken = resumable.stream().filter(each -> each.serverId() == id).toList();
    taken.forEach(resumable::remove);
    return taken;
  }

  synchronized boolean isBalanced() {
    return isBalanced;
  }

  /** Whether the connection is balanced, and a server has served on it within this time. */
  synchronized boolean hasOther(Duration within) {
    return isBalanced && hasServed && System.nanoTime() - servedAt < within.toNanos();
  }
}
