package io.github.quorate.client.internal;

import io.github.quorate.client.Event;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.CommonProto.ZxidBound;
import io.github.quorate.client.internal.proto.WatchProto;
import io.github.quorate.client.internal.proto.WatchProto.WatchCanceled;
import io.github.quorate.client.internal.proto.WatchProto.WatchCreate;
import io.github.quorate.client.internal.proto.WatchProto.WatchItem;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The position of a watch, and how the watch continues on another stream. Does no I/O.
 *
 * <p>Each change is returned exactly once and in order. Events of the initial state have no order,
 * so a watch whose stream breaks there returns {@link Event.Type#RESET} and begins again.
 */
final class WatchState {
  private final WatchCreate original;

  /** Whether a server has started the watch. */
  private boolean hasStarted;

  /** Set when the servers' history lacks the position: continue with the present state. */
  private boolean isRestarted;

  /**
   * All changes up to this position were returned. Null until a server has started the watch, and
   * during the initial state.
   */
  private @Nullable WatchPosition position;

  /** Stands for the names and roles with which the watch has started. */
  private long callerId;

  private boolean wasDenied;

  private boolean isInInitialState;
  private boolean hasReturnedInitialEvents;

  /** Header of the last items: the position belongs to its timeline. */
  private ReplyHeader header = ReplyHeader.getDefaultInstance();

  WatchState(WatchCreate request) {
    this.original = request;
  }

  /** Returns the request that starts or continues the watch. */
  WatchCreate request(@Nullable ZxidBound newest) {
    WatchCreate.Builder request = original.toBuilder();
    // Only a watch that can start again does so for a token with other roles.
    request
        .getAccessBuilder()
        .setCallerId(original.getSendInitial() ? callerId : 0)
        .setWasDenied(wasDenied);
    if (isRestarted) {
      request.clearStartZxid().clearStartIndex().setSendInitial(true);
      request.getOptionsBuilder().clearTimelineId();
    }
    ZxidBound bound = newest;
    if (position != null) {
      request.setStartZxid(position.zxid()).clearStartIndex().setSendInitial(false);
      if (!position.isEndOfTxn()) {
        request.setStartIndex((int) position.index());
      }
      if (header.getTimelineId() != 0) {
        request.getOptionsBuilder().setTimelineId(header.getTimelineId());
      }
      // A server that is behind has to catch up first: it rejects a start above its own zxid.
      if (newest != null && Long.compareUnsigned(position.zxid(), newest.getZxid()) > 0) {
        bound = newest.toBuilder().setZxid(position.zxid()).build();
      }
    }
    if (bound != null && !request.getOptions().hasMinZxid()) {
      request.getOptionsBuilder().setMinZxid(bound);
    }
    return request.build();
  }

  /**
   * Sets the header of the next item. Not called for cancellations, which can come from another
   * timeline than the position.
   */
  void onHeader(ReplyHeader next) {
    header = next;
  }

  /** Handles an item other than a cancellation. Returns the events for the caller. */
  List<Event> onItem(WatchItem item) {
    return switch (item.getItemCase()) {
      case CREATED -> {
        callerId = item.getCreated().getCallerId();
        wasDenied = item.getCreated().getDenied();
        onCreated(item.getCreated().getZxid());
        yield List.of();
      }
      case EVENTS -> onEvents(item.getEvents().getEventsList());
      case SYNCED -> {
        isInInitialState = false;
        position = WatchPosition.afterTxn(item.getSynced().getZxid());
        yield List.of(marker(Event.Type.SYNCED, item.getSynced().getZxid()));
      }
      case PROGRESS -> {
        advance(WatchPosition.afterTxn(item.getProgress().getZxid()));
        yield List.of();
      }
      case CANCELED, ITEM_NOT_SET -> List.of();
    };
  }

  private void onCreated(long zxid) {
    hasStarted = true;
    if (position != null) {
      return;
    }
    if (isRestarted || original.getSendInitial()) {
      isInInitialState = true;
    } else if (original.hasStartZxid()) {
      position =
          original.hasStartIndex()
              ? new WatchPosition(
                  original.getStartZxid(), Integer.toUnsignedLong(original.getStartIndex()))
              : WatchPosition.afterTxn(original.getStartZxid());
    } else {
      position = WatchPosition.afterTxn(zxid);
    }
  }

  private List<Event> onEvents(List<WatchProto.Event> changes) {
    List<Event> events = new ArrayList<>(changes.size());
    for (WatchProto.Event change : changes) {
      hasReturnedInitialEvents |= isInInitialState;
      long index = Integer.toUnsignedLong(change.getIndex());
      boolean isNew = isInInitialState || advance(new WatchPosition(change.getZxid(), index));
      Event event = Messages.event(change);
      if (isNew && event != null) {
        events.add(event);
      }
    }
    return events;
  }

  /** Returns whether the position is new. After a watch has resumed, a server may repeat events. */
  private boolean advance(WatchPosition next) {
    if (isInInitialState || (position != null && next.compareTo(position) <= 0)) {
      return false;
    }
    position = next;
    return true;
  }

  /** Handles the end of a stream, after which the watch continues on another one. */
  List<Event> onBreak() {
    boolean needsReset = isInInitialState && hasReturnedInitialEvents;
    isInInitialState = false;
    hasReturnedInitialEvents = false;
    return needsReset ? List.of(marker(Event.Type.RESET, 0)) : List.of();
  }

  /**
   * Handles a cancellation because of {@code LAGGED}, {@code COMPACTED} or {@code ZXID_UNKNOWN}.
   * Returns the events for the caller; null if the watch cannot continue.
   */
  @Nullable List<Event> onCanceled(WatchCanceled canceled, Reason reason) {
    if (reason == Reason.LAGGED) {
      if (position != null) {
        advance(WatchPosition.afterTxn(canceled.getResumeZxid()));
      }
      return onBreak();
    }
    if (!original.getSendInitial() || !hasStarted) {
      return null;
    }
    // A failed restart needs no second RESET. After a new ensemble has replaced the data, restarts
    // fail until ObservedState gives up the old state.
    boolean needsReset = position != null || isInInitialState;
    isRestarted = true;
    isInInitialState = false;
    hasReturnedInitialEvents = false;
    position = null;
    return needsReset ? List.of(marker(Event.Type.RESET, 0)) : List.of();
  }

  private Event marker(Event.Type type, long zxid) {
    return new Event(
        type,
        original.getPath(),
        zxid,
        /* index= */ 0,
        /* stat= */ null,
        /* data= */ null,
        /* previousData= */ null);
  }

  /** Returns the zxid of the position; 0 if there is none. */
  long zxid() {
    return position == null ? 0 : position.zxid();
  }
}
