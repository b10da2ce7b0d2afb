package io.github.quorate.client.internal;

import io.github.quorate.client.internal.proto.CommonProto.Consistency;
import io.github.quorate.client.internal.proto.CommonProto.RequestOptions;

/** A Channel answers in order, so calls that wait for different things have different Channels. */
enum ChannelKind {
  /** Calls that wait for a quorum and its disks. */
  WRITES,
  /** Calls that can wait until the server has caught up. */
  READS,
  /** Calls that a server answers at once, even without a leader. */
  LOCAL_READS;

  static ChannelKind of(Rpc<?, ?> rpc, RequestOptions options) {
    return switch (rpc.kind()) {
      case WRITE, SESSION -> WRITES;
      case KEEP_ALIVE -> READS;
      case READ -> isLocal(options) && !rpc.equals(Rpc.SYNC) ? LOCAL_READS : READS;
    };
  }

  private static boolean isLocal(RequestOptions options) {
    return options.getConsistency() == Consistency.CONSISTENCY_LOCAL
        && !options.hasSession()
        && !options.hasMinZxid()
        && !options.hasTimelineId();
  }
}
