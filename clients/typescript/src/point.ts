// Point: the moment in the past at which a tree is read.

import { QuorateError } from "./errors.js";

/** A value of the oneof `at`, which the request of `StreamTree` has. */
type Point = { case: "atZxid"; value: bigint } | { case: "atTimeMs"; value: bigint };

/** Returns the point that the options of `tree` name; undefined for the present. */
export function pointOf({ atZxid, atTime }: { atZxid?: bigint; atTime?: Date }): Point | undefined {
  if (atZxid !== undefined && atTime !== undefined) {
    throw new QuorateError("BAD_ARGUMENTS", "only one of these can be set: atZxid, atTime");
  }
  if (atZxid !== undefined) {
    // A number could have lost digits.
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
