// QuorateError: why a call failed, what to do about it, and whether a write may have taken effect.

import { Code, ConnectError } from "@connectrpc/connect";

import { readErrorDetails } from "./error-details.js";
import { hex, type Json } from "./json.js";
import { ErrorReason, type Error as WireError } from "./proto/quorate/v1/common_pb.js";

/**
 * Why a call failed. The manual's page "Errors and retries" explains the reasons that servers send. This client adds
 * five:
 * - `UNREACHABLE`: all servers were tried without a connection;
 * - `CONNECTION_LOST`: the connection broke before the reply;
 * - `TIMEOUT`: there was no reply in time;
 * - `CLOSED`: the client, session, lock, watch or registration is closed;
 * - `PROTOCOL`: the reply violates the protocol.
 */
export type Reason =
  | "INVALID_PATH"
  | "BAD_ARGUMENTS"
  | "INVALID_ACL"
  | "NO_NODE"
  | "NO_PARENT"
  | "NODE_EXISTS"
  | "BAD_VERSION"
  | "NOT_EMPTY"
  | "NO_CHILDREN_FOR_EPHEMERALS"
  | "NO_AUTH"
  | "AUTH_FAILED"
  | "SESSION_EXPIRED"
  | "SESSION_MOVED"
  | "SESSION_REQUIRED"
  | "TOO_LARGE"
  | "QUOTA_EXCEEDED"
  | "THROTTLED"
  | "DISK_FULL"
  | "UNAVAILABLE"
  | "DEADLINE_EXCEEDED"
  | "COMPACTED"
  | "LAGGED"
  | "NO_WATCHER"
  | "TOO_MANY"
  | "REQUEST_ID_REUSED"
  | "REQUEST_ID_FORGOTTEN"
  | "ZXID_UNKNOWN"
  | "NOT_APPLIED"
  | "UNIMPLEMENTED"
  | "DIGEST_MISMATCH"
  | "INTERNAL"
  | "RECONFIG_IN_PROGRESS"
  | "SERVERS_NOT_READY"
  | "NO_SERVER"
  | "RESTORE_IN_PROGRESS"
  | "UNREACHABLE"
  | "CONNECTION_LOST"
  | "TIMEOUT"
  | "CLOSED"
  | "PROTOCOL";

/** The optional properties of a {@link QuorateError}. */
export type ErrorProperties = Partial<
  Pick<QuorateError, "reasonName" | "path" | "zxid" | "retryAfterMs" | "maybeApplied" | "operation">
> & { cause?: unknown };

/** Marks the errors of both module forms of this package, which one program can load side by side. */
const BRAND = Symbol.for("@quorate/client/QuorateError");

/** A failed call. The message says what failed, and what to do. */
export class QuorateError extends Error {
  /** The reason, for programs. */
  readonly reason: Reason;
  /** A more specific name of the reason, if the server has one: `TOKEN_EXPIRED`, for example. */
  declare readonly reasonName?: string;
  /** The znode that the error is about. */
  declare readonly path?: string;
  /**
   * Zxid of the state in which the server found the failure. For `COMPACTED` of a watch: the oldest zxid after which a
   * watch can start.
   */
  declare readonly zxid?: bigint;
  /** Time to wait before another attempt, if the server sent one. Undefined if the write may have taken effect. */
  declare readonly retryAfterMs?: number;
  /** In a failed transaction: the index of the operation that failed. */
  declare readonly operation?: number;
  /**
   * Whether the write may have taken effect although the call failed, or may still do so. It can be true with any
   * reason, also with `NODE_EXISTS`: an earlier attempt may be delayed on another server. Always false for reads.
   */
  readonly maybeApplied: boolean;

  static {
    this.prototype.name = "QuorateError";
    Object.defineProperty(this.prototype, BRAND, { value: true });
  }

  /** @internal */
  static override [Symbol.hasInstance](value: unknown): boolean {
    if (this !== QuorateError) return super[Symbol.hasInstance](value);
    return typeof value === "object" && value !== null && BRAND in value;
  }

  constructor(reason: Reason, message: string, { cause, maybeApplied = false, ...properties }: ErrorProperties = {}) {
    super(message, cause === undefined ? undefined : { cause });
    this.reason = reason;
    this.maybeApplied = maybeApplied;
    for (const [name, value] of Object.entries(properties)) {
      if (value !== undefined) Object.assign(this, { [name]: value });
    }
  }

  /** Returns the reason and the path, too: `QuorateError: NO_NODE /a: there is no such znode`. */
  override toString(): string {
    const reason = this.reasonName ?? this.reason;
    const subject = this.path ? `${reason} ${this.path}` : reason;
    return `${this.name}: ${subject}: ${this.message}`;
  }

  /**
   * Returns this error's own properties, and the fields of a problem of the HTTP API, except those about the HTTP
   * request and its status.
   */
  toJSON(): Json {
    return {
      reason: this.reason,
      reasonName: this.reasonName,
      retryAfterMs: this.retryAfterMs,
      maybeApplied: this.maybeApplied,
      code: this.reason,
      detail: this.message,
      name: this.reasonName,
      path: this.path,
      zxid: this.zxid === undefined ? undefined : hex(this.zxid),
      operation: this.operation,
      retry_after_ms: this.retryAfterMs,
      maybe_applied: this.maybeApplied || undefined,
    };
  }
}

/** Whether a call has failed for one of these reasons. */
export function hasReason(error: unknown, ...reasons: readonly Reason[]): error is QuorateError {
  return error instanceof QuorateError && reasons.includes(error.reason);
}

/** The reasons of the protocol. This file does not compile if {@link Reason} lacks one of them. */
type KnownReason = Exclude<keyof typeof ErrorReason, "UNSPECIFIED">;

/** Reasons that leave open whether a write was applied, unless the server states it. */
export const UNDECIDED: ReadonlySet<Reason> = new Set<Reason>([
  "UNAVAILABLE",
  "DEADLINE_EXCEEDED",
  "CONNECTION_LOST",
  "TIMEOUT",
  "CLOSED",
  "REQUEST_ID_FORGOTTEN",
  "INTERNAL",
  "PROTOCOL",
]);

/**
 * Reasons by the code of a status. The first one is for a status without details, from a proxy or from the transport,
 * the second one for a status whose reason is newer than this client.
 */
const REASONS_BY_CODE: Record<Code, readonly [Reason, Reason]> = {
  [Code.InvalidArgument]: ["BAD_ARGUMENTS", "BAD_ARGUMENTS"],
  [Code.NotFound]: ["PROTOCOL", "NO_NODE"],
  [Code.AlreadyExists]: ["PROTOCOL", "NODE_EXISTS"],
  [Code.PermissionDenied]: ["NO_AUTH", "NO_AUTH"],
  [Code.Unauthenticated]: ["AUTH_FAILED", "AUTH_FAILED"],
  [Code.ResourceExhausted]: ["THROTTLED", "QUOTA_EXCEEDED"],
  [Code.FailedPrecondition]: ["PROTOCOL", "SERVERS_NOT_READY"],
  [Code.Aborted]: ["CONNECTION_LOST", "BAD_VERSION"],
  [Code.OutOfRange]: ["TOO_LARGE", "ZXID_UNKNOWN"],
  [Code.Unimplemented]: ["UNIMPLEMENTED", "UNIMPLEMENTED"],
  [Code.DeadlineExceeded]: ["DEADLINE_EXCEEDED", "DEADLINE_EXCEEDED"],
  [Code.Unavailable]: ["CONNECTION_LOST", "UNAVAILABLE"],
  [Code.DataLoss]: ["PROTOCOL", "DIGEST_MISMATCH"],
  [Code.Internal]: ["CONNECTION_LOST", "INTERNAL"],
  [Code.Unknown]: ["CONNECTION_LOST", "INTERNAL"],
  [Code.Canceled]: ["DEADLINE_EXCEEDED", "PROTOCOL"],
};

/**
 * How the Connect library reports a response in gRPC-Web that ends within a message, or that has neither a message nor
 * a failure that it can read. Its codes are `InvalidArgument` and `Unimplemented`, so only these texts tell such a
 * response from a refused request.
 */
const INCOMPLETE_RESPONSE = new Set(["protocol error: incomplete envelope", "missing message", "missing trailer"]);

/** Returns the code of a status. In gRPC-Web, the Connect library takes any number from the details, and `7x` for 7. */
function codeOf({ code, rawMessage, metadata }: ConnectError): Code {
  if (INCOMPLETE_RESPONSE.has(rawMessage)) return Code.Unavailable;
  const sent = metadata.get("grpc-status") ?? String(code);
  return code in REASONS_BY_CODE && sent === String(code) ? code : Code.Unknown;
}

/** Returns the error for the status of a gRPC call. */
export function errorOfStatus(failure: unknown, isWrite = false): QuorateError {
  const status = ConnectError.from(failure);
  const details = readErrorDetails(status);
  const [foreignReason, nearestReason] = REASONS_BY_CODE[codeOf(status)];
  if (!details) {
    // A busy proxy may have passed the request on.
    const isInDoubt = UNDECIDED.has(foreignReason) || foreignReason === "THROTTLED";
    return new QuorateError(foreignReason, status.rawMessage, { maybeApplied: isWrite && isInDoubt });
  }
  const { metadata, zxid, retryAfterMs } = details;
  const isKnown = details.reason in ErrorReason;
  const reason = isKnown ? (details.reason as KnownReason) : nearestReason;
  const statement = metadata.get("maybe_applied");
  return new QuorateError(reason, status.rawMessage, {
    reasonName: isKnown ? metadata.get("name") : details.reason,
    path: metadata.get("path"),
    zxid,
    retryAfterMs,
    maybeApplied: isWrite && (statement === undefined ? UNDECIDED.has(reason) : statement === "true"),
  });
}

/** Returns a copy of an error, with the stack of the present call. */
export function copyError(error: QuorateError, properties: ErrorProperties = {}): QuorateError {
  return new QuorateError(error.reason, error.message, { ...error, cause: error.cause, ...properties });
}

/** @internal Returns the error of a call of LockService, with advice if a proxy has no route for this service. */
export function explainLockRoute(error: unknown): unknown {
  if (!hasReason(error, "UNIMPLEMENTED") || String(error).includes("HTTP API")) return error;
  const message = "a proxy has no route to LockService: let it pass quorate.v1.LockService on";
  return new QuorateError("UNIMPLEMENTED", message, { cause: error });
}

/** @internal Returns the error for a failed operation in a transaction or on a Channel, or for the end of a watch. */
export function errorOfMessage(error: WireError, properties: ErrorProperties = {}): QuorateError {
  const reason = ErrorReason[error.reason] as keyof typeof ErrorReason | undefined;
  return new QuorateError(reason && reason !== "UNSPECIFIED" ? reason : "PROTOCOL", error.message, {
    reasonName: error.name,
    path: error.path,
    retryAfterMs: error.retryAfterMs,
    ...properties,
  });
}
