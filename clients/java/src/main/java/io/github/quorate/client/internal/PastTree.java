package io.github.quorate.client.internal;

import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import io.github.quorate.client.TreeNode;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeResponse;
import java.util.List;

/**
 * The rules for reading a tree as it was.
 *
 * <p>Servers up to 0.1.5 ignore the point in the past, and answer for the present. So neither
 * znodes nor {@link Reason#NO_NODE} reach the caller unless the first response repeats the point.
 */
public final class PastTree {
  private static final AttemptFailure UNCONFIRMED =
      AttemptFailure.of(
          Reason.UNIMPLEMENTED, "this server cannot read the past: update the servers");

  private PastTree() {}

  /** Returns the RPC for a request that names a point in the past. */
  public static Rpc<StreamTreeRequest, StreamTreeResponse> rpc(StreamTreeRequest request) {
    return Rpc.STREAM_TREE.withConfirmation(
        new Rpc.Confirmation<>(first -> repeatsPoint(first, request), UNCONFIRMED));
  }

  /** Returns the znodes of a complete stream. Without a root, it had to end with an error. */
  public static List<TreeNode> requireRoot(List<TreeNode> nodes) {
    if (nodes.isEmpty()) {
      throw QuorateException.of(Reason.PROTOCOL, "the server has sent a tree without its root");
    }
    return nodes;
  }

  private static boolean repeatsPoint(StreamTreeResponse response, StreamTreeRequest request) {
    return switch (request.getAtCase()) {
      case AT_ZXID -> response.hasAtZxid() && response.getAtZxid() == request.getAtZxid();
      case AT_TIME_MS -> response.hasAtTimeMs() && response.getAtTimeMs() == request.getAtTimeMs();
      case AT_NOT_SET -> false;
    };
  }
}
