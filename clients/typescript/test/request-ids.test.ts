import assert from "node:assert/strict";
import { test } from "node:test";

import { RequestIds } from "../src/request-ids.js";

test("an id acknowledges all writes before the oldest unfinished one", () => {
  const ids = RequestIds.forSession();
  const [first, second, third] = [ids.begin()!, ids.begin()!, ids.begin()!];
  assert.deepEqual([first.sequence, second.sequence, third.sequence], [1, 2, 3]);
  ids.finish(second);
  assert.equal(ids.begin()?.acknowledgedThrough, 0);
  ids.finish(first);
  assert.equal(ids.begin()?.acknowledgedThrough, 2);
  assert.equal(ids.last, 5);
});

test("writes wait in order while an unfinished one is 256 sequences behind", () => {
  const ids = RequestIds.forClient();
  const oldest = ids.begin()!;
  for (let count = 1; count < 256; count++) ids.finish(ids.begin()!);
  assert.equal(ids.begin(), undefined);
  const begun: string[] = [];
  const [, cancelSecond] = ["first", "second", "third"].map((name) =>
    ids.beginLater(({ sequence, acknowledgedThrough }) => begun.push(`${name} ${sequence} ${acknowledgedThrough}`)),
  );
  cancelSecond!();
  ids.finish(oldest);
  assert.deepEqual(begun, ["first 257 256", "third 258 256"]);
});
