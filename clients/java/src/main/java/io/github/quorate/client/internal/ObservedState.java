package io.github.quorate.client.internal;

import io.github.quorate.client.internal.proto.CommonProto.Consistency;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.CommonProto.RequestOptions;
import io.github.quorate.client.internal.proto.CommonProto.ZxidBound;
import java.time.Duration;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The newest state that any reply has shown. Reads require at least that state, so they never go
 * back in time, even on another server.
 */
final class ObservedState {
  private static final Logger log = LoggerFactory.getLogger(ObservedState.class);

  /**
   * After the restore of a backup, servers that are behind send the previous timeline for less than
   * this time. If another timeline with lower zxids lasts longer, a new ensemble with the same
   * cluster id has replaced the data.
   */
  private static final long OLD_TIMELINE_MAX_NANOS = Duration.ofSeconds(6).toNanos();

  private final LongSupplier clock;
  private @Nullable ZxidBound newest;

  /** Timeline of {@code newest}; 0 if no server sent one. */
  private long timelineId;

  /**
   * Time of the first reply with another timeline after the last reply with {@code timelineId};
   * null if there is none.
   */
  private @Nullable Long replacedSince;

  /** Number of times that {@code newest} was given up for the state of other data. */
  private long replacements;

  /**
   * Whether a write or a linearizable read has succeeded. Until then, {@code newest} may lack an
   * acknowledged write.
   */
  private volatile boolean isSynced;

  ObservedState(LongSupplier clock) {
    this.clock = clock;
  }

  synchronized void record(ReplyHeader header) {
    if (header.getClusterId() == 0) {
      return;
    }
    if (newest == null || newest.getClusterId() != header.getClusterId()) {
      if (newest != null) {
        log.warn("cluster id changed old={} new={}", newest.getClusterId(), header.getClusterId());
      }
      replace(header);
      return;
    }
    boolean isOlder = Long.compareUnsigned(header.getZxid(), newest.getZxid()) < 0;
    if (isOtherTimeline(header)) {
      long now = clock.getAsLong();
      if (replacedSince == null) {
        replacedSince = now;
      }
      if (!isOlder || now - replacedSince > OLD_TIMELINE_MAX_NANOS) {
        replace(header);
      }
      return;
    }
    replacedSince = null;
    if (!isOlder && header.getZxid() != newest.getZxid()) {
      newest = bound(header);
    }
    if (timelineId == 0) {
      timelineId = header.getTimelineId();
    }
  }

  private boolean isOtherTimeline(ReplyHeader header) {
    long sent = header.getTimelineId();
    return timelineId != 0 && sent != 0 && sent != timelineId;
  }

  private void replace(ReplyHeader header) {
    if (newest != null) {
      replacements++;
    }
    newest = bound(header);
    timelineId = header.getTimelineId();
    replacedSince = null;
  }

  private static ZxidBound bound(ReplyHeader header) {
    return ZxidBound.newBuilder()
        .setClusterId(header.getClusterId())
        .setZxid(header.getZxid())
        .build();
  }

  /** Returns the newest state; null before the first reply. */
  synchronized @Nullable ZxidBound newest() {
    return newest;
  }

  boolean isSynced() {
    return isSynced;
  }

  void markSynced() {
    isSynced = true;
  }

  /** Makes a read linearizable if it names no consistency or zxid, and the client is not synced. */
  RequestOptions chooseConsistency(RequestOptions options) {
    if (isSynced
        || options.hasMinZxid()
        || options.getConsistency() != Consistency.CONSISTENCY_UNSPECIFIED) {
      return options;
    }
    return options.toBuilder().setConsistency(Consistency.CONSISTENCY_LINEARIZABLE).build();
  }

  /** Returns a mark for {@link #isReplacedSince}. */
  synchronized long mark() {
    return replacements;
  }

  /** Whether the state at the time of a mark was given up, or servers now report other data. */
  synchronized boolean isReplacedSince(long mark) {
    return replacements != mark || replacedSince != null;
  }
}
