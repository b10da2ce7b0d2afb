import assert from "node:assert/strict";
import { test } from "node:test";

import { QuorateError, type Reason } from "../src/errors.js";
import { Backoff, Retries, type RetryLimits } from "../src/retry.js";

const retriesWith = (limits: Partial<RetryLimits> = {}) =>
  new Retries({ deadline: performance.now() + 60_000, ...limits });

const isRepeated = (reason: Reason, limits?: Partial<RetryLimits>) =>
  retriesWith(limits).waitMs(new QuorateError(reason, "failed")) !== undefined;

test("waits grow to their cap", () => {
  const backoff = new Backoff(10, 2_000);
  assert.equal(backoff.waitMs(0, 1), 0);
  assert.deepEqual(
    [1, 2, 7, 8, 5_000].map((failures) => backoff.waitMs(failures, 1)),
    [20, 40, 1_280, 2_000, 2_000],
  );
  assert.equal(backoff.waitMs(9, 0), 0);
});

test("a call is repeated while servers are unavailable", () => {
  for (const reason of ["UNREACHABLE", "CONNECTION_LOST", "UNAVAILABLE", "THROTTLED"] as const) {
    assert.ok(isRepeated(reason), reason);
  }
});

test("a call is not repeated after any other failure", () => {
  for (const reason of ["NO_NODE", "TIMEOUT", "DEADLINE_EXCEEDED", "SESSION_EXPIRED", "ZXID_UNKNOWN"] as const) {
    assert.ok(!isRepeated(reason), reason);
  }
});

test("a call that fails fast does not wait for a server", () => {
  assert.ok(!isRepeated("UNREACHABLE", { failFast: true }));
  assert.ok(isRepeated("UNAVAILABLE", { failFast: true }));
});

test("no attempt begins after the deadline, or within the margin before it", () => {
  assert.ok(!isRepeated("UNAVAILABLE", { deadline: performance.now() }));
  assert.ok(!isRepeated("UNAVAILABLE", { deadline: performance.now() + 100, marginMs: 200 }));
});

test("a write stays in doubt after any error", () => {
  for (const last of ["DISK_FULL", "UNAVAILABLE", "BAD_ARGUMENTS", "BAD_VERSION", "NODE_EXISTS"] as const) {
    const retries = retriesWith();
    assert.equal(retries.record(new QuorateError(last, "failed")).maybeApplied, false);
    retries.record(new QuorateError("CONNECTION_LOST", "failed", { maybeApplied: true }));
    assert.equal(retries.record(new QuorateError(last, "failed")).maybeApplied, true, last);
  }
});

test("the error of a write in doubt has no retry delay, because a retry could repeat the write", () => {
  for (const maybeApplied of [true, false]) {
    const failure = new QuorateError("UNAVAILABLE", "failed", { maybeApplied, retryAfterMs: 10_000 });
    const error = retriesWith().record(failure);
    assert.deepEqual([error.maybeApplied, error.retryAfterMs], [maybeApplied, maybeApplied ? undefined : 10_000]);
  }
});
