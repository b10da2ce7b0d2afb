package io.github.quorate.client.internal;

import com.google.protobuf.ByteString;
import io.github.quorate.client.internal.proto.CommonProto.RequestId;
import java.security.SecureRandom;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Numbers the writes of a client or a session, so that a write that is sent twice takes effect
 * once.
 *
 * <p>The ensemble stores the results of the newest {@value #WINDOW} writes. So the numbers of
 * unfinished writes stay within that range: further writes wait.
 */
public final class RequestIds {
  static final int WINDOW = 256;

  private static final int CLIENT_ID_BYTES = 16;

  private final ByteString clientId;
  private final TreeSet<Long> unfinished = new TreeSet<>();
  private final Queue<CompletableFuture<RequestId>> waiting = new ArrayDeque<>();
  private long last;

  private RequestIds(ByteString clientId) {
    this.clientId = clientId;
  }

  /** Returns the ids of writes outside of sessions. */
  public static RequestIds forClient() {
    byte[] clientId = new byte[CLIENT_ID_BYTES];
    new SecureRandom().nextBytes(clientId);
    return new RequestIds(ByteString.copyFrom(clientId));
  }

  /** Returns the ids of a session's writes. */
  public static RequestIds forSession() {
    return new RequestIds(ByteString.EMPTY);
  }

  /** Returns the id of the next write, once the window has space for it. */
  public synchronized CompletableFuture<RequestId> begin() {
    if (waiting.isEmpty() && hasSpace()) {
      return CompletableFuture.completedFuture(next());
    }
    var turn = new CompletableFuture<RequestId>();
    waiting.add(turn);
    return turn;
  }

  /** Marks a write as finished: it will not be sent again. */
  public void finish(RequestId id) {
    synchronized (this) {
      unfinished.remove(id.getSequence());
    }
    while (true) {
      CompletableFuture<RequestId> turn;
      RequestId next;
      synchronized (this) {
        while (!waiting.isEmpty() && waiting.element().isDone()) {
          waiting.remove();
        }
        if (waiting.isEmpty() || !hasSpace()) {
          return;
        }
        turn = waiting.remove();
        next = next();
      }
      // Outside of the lock, since this continues the waiting call.
      if (!turn.complete(next)) {
        finish(next);
      }
    }
  }

  private boolean hasSpace() {
    return unfinished.isEmpty() || last + 1 - unfinished.first() < WINDOW;
  }

  private RequestId next() {
    last++;
    unfinished.add(last);
    return RequestId.newBuilder()
        .setClientId(clientId)
        .setSequence(last)
        .setAcknowledgedThrough(finishedThrough())
        .build();
  }

  /** Returns the number of the newest write; 0 before the first. */
  public synchronized long last() {
    return last;
  }

  /** Returns the number up to which all writes are finished. */
  public synchronized long finishedThrough() {
    @Nullable Long oldest = unfinished.isEmpty() ? null : unfinished.first();
    return oldest == null ? last : oldest - 1;
  }
}
