package io.github.quorate.client;

/** The reason of a failed call. The last five reasons come only from this client. */
public enum Reason {
  /** The path is not valid. */
  INVALID_PATH,
  /** Another argument is missing, contradictory or out of range. */
  BAD_ARGUMENTS,
  /** The ACL is empty, or an entry is malformed. */
  INVALID_ACL,
  /** The znode does not exist. */
  NO_NODE,
  /** The znode's parent does not exist. */
  NO_PARENT,
  /** The znode exists already. */
  NODE_EXISTS,
  /** A version, an mzxid or another precondition does not hold. */
  BAD_VERSION,
  /** The znode has children. */
  NOT_EMPTY,
  /** The parent is ephemeral. */
  NO_CHILDREN_FOR_EPHEMERALS,
  /** The ACL does not grant the request, or the caller lacks a scope. */
  NO_AUTH,
  /** The credentials were rejected, or are missing. */
  AUTH_FAILED,
  /** The session has ended or never existed. */
  SESSION_EXPIRED,
  /** Another connection has taken over the session. */
  SESSION_MOVED,
  /** The request needs a session. */
  SESSION_REQUIRED,
  /** The data, the ACL or the transaction is too large. */
  TOO_LARGE,
  /** A quota, a memory limit or a limit of the tenant is reached. */
  QUOTA_EXCEEDED,
  /** The server is too busy, or the tenant exceeds a rate limit. */
  THROTTLED,
  /** The disk is full: writes fail, reads work. */
  DISK_FULL,
  /** There is no quorum, or the server is not ready yet. */
  UNAVAILABLE,
  /** The deadline passed on the server. */
  DEADLINE_EXCEEDED,
  /** The history does not reach back to the start of the watch, or to the point of a tree. */
  COMPACTED,
  /** The client read a watch or a streamed tree too slowly. */
  LAGGED,
  /** The watch does not exist. */
  NO_WATCHER,
  /** The call would affect more znodes than the maximum. */
  TOO_MANY,
  /** The request id was used for a different operation. */
  REQUEST_ID_REUSED,
  /** The ensemble has deleted the result for this request id. */
  REQUEST_ID_FORGOTTEN,
  /**
   * A zxid of the request belongs to another ensemble or to replaced data, or lies in the future.
   */
  ZXID_UNKNOWN,
  /** Another operation of the transaction failed, so this one was not applied. */
  NOT_APPLIED,
  /** The server does not support the operation. */
  UNIMPLEMENTED,
  /** The server's state differs from that of the ensemble. */
  DIGEST_MISMATCH,
  /** Internal error of the server. */
  INTERNAL,
  /** Another reconfiguration is in progress. */
  RECONFIG_IN_PROGRESS,
  /** The operation needs a server that is not connected or not up to date. */
  SERVERS_NOT_READY,
  /** The ensemble has no such server. */
  NO_SERVER,
  /** A backup is being restored. */
  RESTORE_IN_PROGRESS,

  /** No address accepted a connection. */
  UNREACHABLE,
  /** The connection broke during the call. */
  CONNECTION_LOST,
  /** No reply arrived before the deadline. */
  TIMEOUT,
  /** The client, session or watch was closed, or the waiting thread was interrupted. */
  CLOSED,
  /** The server's reply violates the protocol. */
  PROTOCOL;

  /**
   * Whether the same call can succeed a short time later: the servers are busy, unreachable or
   * without a quorum, or the client read too slowly.
   */
  public boolean isRetryable() {
    return switch (this) {
      case THROTTLED,
          UNAVAILABLE,
          DEADLINE_EXCEEDED,
          LAGGED,
          UNREACHABLE,
          CONNECTION_LOST,
          TIMEOUT ->
          true;
      default -> false;
    };
  }
}
