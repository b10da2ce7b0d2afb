// PastTree: checks that a stream shows the tree at the requested point in the past.
//
// Servers up to 0.1.5 ignore the point, and answer for the present. So neither znodes nor `NO_NODE` reach the caller
// unless the first reply of the stream repeats the point.

import { hasReason, QuorateError } from "./errors.js";
import type { StreamTreeResponse } from "./proto/quorate/v1/znode_pb.js";
import type { ReplyCheck } from "./stream.js";

/** A value of the oneof `at`, which the request and the replies of `StreamTree` have. */
export type Point = { case: "atZxid"; value: bigint } | { case: "atTimeMs"; value: bigint };

/** Returns the point that the options of `tree` name; undefined for the present. */
export function pointOf({ atZxid, atTime }: { atZxid?: bigint; atTime?: Date }): Point | undefined {
  if (atZxid !== undefined && atTime !== undefined) {
    throw new QuorateError("BAD_ARGUMENTS", "only one of these can be set: atZxid, atTime");
  }
  if (atZxid !== undefined) {
    // A number could have lost digits, and would not equal the value that the server repeats.
    if (typeof atZxid !== "bigint") throw new QuorateError("BAD_ARGUMENTS", "`atZxid` must be a bigint");
    return { case: "atZxid", value: atZxid };
  }
  if (atTime === undefined) return undefined;
  // `instanceof` would reject the dates of other realms, for example those of test runners.
  const isDate = Object.prototype.toString.call(atTime) === "[object Date]";
  if (!isDate || Number.isNaN(atTime.getTime())) {
    throw new QuorateError("BAD_ARGUMENTS", "`atTime` must be a valid Date");
  }
  return { case: "atTimeMs", value: BigInt(atTime.getTime()) };
}

export class PastTree implements ReplyCheck<StreamTreeResponse> {
  readonly #point: Point;
  #isConfirmed = false;
  #hasRoot = false;

  constructor(point: Point) {
    this.#point = point;
  }

  onReply({ at, nodes }: StreamTreeResponse): void {
    this.#isConfirmed ||= at.case === this.#point.case && at.value === this.#point.value;
    if (!this.#isConfirmed) throw unconfirmed();
    this.#hasRoot ||= nodes.length > 0;
  }

  onError(error: unknown): void {
    if (!this.#isConfirmed && hasReason(error, "NO_NODE")) throw unconfirmed();
  }

  /** If the root did not exist then, the stream has to end with `NO_NODE`. */
  onEnd(): void {
    if (!this.#hasRoot) throw new QuorateError("PROTOCOL", "the server has sent a tree without its root");
  }
}

function unconfirmed(): QuorateError {
  return new QuorateError("UNIMPLEMENTED", "this server cannot read the past: update the servers");
}
