import assert from "node:assert/strict";
import { test } from "node:test";

import { Silence } from "../src/silence.js";

test("waits without a reply add up, and times without a request do not count", () => {
  let time = 0;
  const silence = new Silence();
  time += 20;
  assert.equal(silence.ms(time), 0);
  for (let request = 0; request < 2; request++) {
    silence.onRequest(time);
    silence.onRequest(time);
    time += 20;
    silence.onEnd(time);
    silence.onEnd(time);
    time += 20;
  }
  assert.equal(silence.ms(time), 40);
  silence.onRequest(time);
  silence.onReply(time);
  silence.onEnd(time);
  assert.equal(silence.ms(time), 0);
});
