package io.github.quorate.client.internal;

import io.github.quorate.client.Event;
import io.github.quorate.client.QuorateException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Receives the events of a {@link WatchStream}, one call after the other. Must not block. */
public interface WatchListener {
  /** A server has started the watch: all changes after this zxid follow. */
  void onStarted(long zxid);

  /**
   * Receives the events of one message: whole transactions, or a part of the initial state. Returns
   * whether the next events can follow at once; otherwise they follow after {@link
   * WatchStream#readNext()}.
   */
  boolean onEvents(List<Event> events);

  /**
   * Whether the listener outlasts the watch. It then confirms the {@link Upkeep} when it has
   * applied an initial state, and ends it.
   */
  default boolean keepsCopy() {
    return false;
  }

  /** The watch has ended: because of a failure, or because it was closed. */
  void onEnd(@Nullable QuorateException failure);
}
