// The framing of gRPC's messages.

import assert from "node:assert/strict";
import { test } from "node:test";

import { frame, MessageReader } from "../src/http2/framing.js";

test("messages are found however the data is split", () => {
  const messages = ["", "a", "", "longer than a prefix", ""].map((text) => Buffer.from(text));
  const data = Buffer.concat(messages.map(frame));
  for (let size = 1; size <= data.length; size++) {
    const reader = new MessageReader();
    const found = [];
    for (let start = 0; start < data.length; start += size)
      found.push(...reader.read(data.subarray(start, start + size)));
    assert.deepEqual(found, messages);
  }
});
