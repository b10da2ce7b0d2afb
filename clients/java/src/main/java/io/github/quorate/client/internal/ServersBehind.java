package io.github.quorate.client.internal;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.LongSupplier;

/**
 * What the replies on a connection show about its servers.
 *
 * <p>A connection is <i>balanced</i> if a proxy passes its streams to different servers. A stream
 * that fails there is replaced alone. A new connection would spread all streams over all servers
 * again, so one of them would meet the faulty server each time.
 *
 * <p>A stall can also come from a <i>backlog</i>: more small replies than the link carries, which
 * no stream can overtake. Only a new connection gets rid of that.
 */
final class ServersBehind {
  /** Time without a reply that shows that the connection has no backlog. */
  private static final long BACKLOG_PAUSE_NANOS = Duration.ofMillis(500).toNanos();

  private final LongSupplier nanoTime;
  private final Set<ResumableStream> resumable = new HashSet<>();
  private int firstId;
  private boolean isBalanced;
  private boolean hasServed;
  private long servedAt;

  /** The first reply after the last pause. */
  private long busySince;

  /** The latest time at which a call was sent that has its reply. */
  private long answeredCallSentAt;

  /** When the keep-alive is due that follows the last answered one. */
  private long nextKeepAliveAt;

  ServersBehind(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
    answeredCallSentAt = nanoTime.getAsLong();
    nextKeepAliveAt = answeredCallSentAt;
  }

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
      long now = nanoTime.getAsLong();
      if (!hasServed || now - servedAt >= BACKLOG_PAUSE_NANOS) {
        busySince = now;
      }
      hasServed = true;
      servedAt = now;
    }
  }

  /** Until the next keep-alive is sent, the lack of answers is no sign of a backlog. */
  synchronized void recordAnsweredKeepAlive(long nextAt) {
    if (nextAt - nextKeepAliveAt > 0) {
      nextKeepAliveAt = nextAt;
    }
  }

  synchronized void recordAnsweredCall(long sentAt) {
    if (sentAt - answeredCallSentAt > 0) {
      answeredCallSentAt = sentAt;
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

  /**
   * Whether the connection is balanced, a server has served on it within this time, and no backlog
   * explains a stall.
   */
  synchronized boolean hasOther(Duration within) {
    long now = nanoTime.getAsLong();
    long withinNanos = within.toNanos();
    boolean isBusy = now - servedAt < BACKLOG_PAUSE_NANOS && now - busySince >= withinNanos / 2;
    long unansweredNanos = Math.min(now - answeredCallSentAt, now - nextKeepAliveAt);
    boolean hasBacklog = isBusy && unansweredNanos > withinNanos;
    // A reply at the start of the wait may have left a proxy that has died since.
    boolean isAlive =
        now - servedAt < withinNanos / 2 || now - answeredCallSentAt < withinNanos / 8 * 7;
    return isBalanced && hasServed && now - servedAt < withinNanos && isAlive && !hasBacklog;
  }
}
