package io.github.quorate.client;

import io.github.quorate.client.internal.Transport;
import io.github.quorate.client.internal.WatchListener;
import io.github.quorate.client.internal.WatchStream;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreate;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Waits until a znode does not exist. */
final class Deletion implements WatchListener {
  private final CompletableFuture<Void> deleted = new CompletableFuture<>();
  private final long czxid;
  private boolean exists;

  private Deletion(long czxid) {
    this.czxid = czxid;
  }

  /**
   * Returns a future that is complete when the znode does not exist, or when the caller may not
   * read it. Cancelling the future ends the watch.
   */
  static CompletableFuture<Void> of(Transport transport, String path) {
    return of(transport, path, 0);
  }

  /** Does the same, but unless {@code czxid} is 0, only the znode with this czxid counts. */
  static CompletableFuture<Void> of(Transport transport, String path, long czxid) {
    var deletion = new Deletion(czxid);
    var request = WatchCreate.newBuilder().setPath(path).setSendInitial(true).build();
    WatchStream stream = WatchStream.open(transport, request, deletion);
    deletion.deleted.whenComplete((done, failure) -> stream.close());
    return deletion.deleted;
  }

  @Override
  public void onStarted(long zxid) {}

  @Override
  public boolean onEvents(List<Event> events) {
    for (Event event : events) {
      switch (event.type()) {
        case CREATED, CHANGED -> {
          Stat stat = event.stat();
          exists = czxid == 0 || (stat != null && stat.czxid() == czxid);
        }
        case RESET -> exists = false;
        case DELETED -> deleted.complete(null);
        case SYNCED -> {
          if (!exists) {
            deleted.complete(null);
          }
        }
      }
    }
    return true;
  }

  @Override
  public void onEnd(@Nullable QuorateException failure) {
    deleted.completeExceptionally(
        failure == null ? QuorateException.of(Reason.CLOSED, "the watch was closed") : failure);
  }
}
