import assert from "node:assert/strict";
import { test } from "node:test";

import { type Alarm, Alarms } from "../src/alarms.js";
import { Clock } from "./clock.js";

test("each alarm rings at its last time unless it was cleared, and all share one timer", (context) => {
  const clock = new Clock(context);
  const alarms = new Alarms();
  const rung = new Map<number, number>();
  const all = Array.from({ length: 200 }, (_, index): Alarm => {
    return { ringsAt: 0, position: -1, ring: (now) => rung.set(index, now), abort: () => assert.fail("aborted") };
  });
  const expected = new Map<number, number>();
  // The factors scatter the times and the order of the changes.
  for (let step = 0; step < 1_000; step++) {
    const index = (step * 37) % 199;
    if (step % 7 === 0) {
      alarms.clear(all[index]!);
      expected.delete(index);
    } else {
      expected.set(index, 1 + ((step * 7_919) % 1_009) + (step % 50 === 0 ? 2 ** 32 : 0));
      alarms.set(all[index]!, expected.get(index)!);
    }
    assert.ok(clock.timers <= 1);
  }
  clock.advance(2 ** 33);
  assert.deepEqual(rung, expected);
  assert.equal(clock.timers, 0);
});
