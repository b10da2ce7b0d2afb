import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { frame } from "../src/http2/framing.js";
import { monitorResponse, ReplyMonitor } from "../src/reply-monitor.js";
import { TransferProgress } from "../src/transfer-progress.js";
import { Clock } from "./clock.js";

/** Its content looks like the prefixes of huge messages. */
const message = (bytes: number) => frame(Buffer.alloc(bytes, 0x7f));

test("a chunk is progress only if it continues a slow message, however the data is split", (context) => {
  const clock = new Clock(context);
  const data = Buffer.concat([message(0), message(300), message(7)]);
  const boundaries = [0, 5, 310];
  for (const stepMs of [0, 100]) {
    for (let size = 1; size <= data.length; size++) {
      const transfers = new TransferProgress();
      const monitor = new ReplyMonitor(transfers);
      for (let start = 0; start < data.length; start += size) {
        clock.advance(stepMs);
        monitor.onChunk(data.subarray(start, start + size));
        assert.equal(transfers.movedAt === performance.now(), stepMs > 0 && !boundaries.includes(start));
      }
    }
  }
});

test("a slow reader of a fetched body does not make its messages slow transfers", async (context) => {
  const clock = new Clock(context);
  const data = message(300);
  const body = new ReadableStream<Uint8Array>({
    start(controller) {
      for (let start = 0; start < data.length; start += 50) controller.enqueue(data.subarray(start, start + 50));
      controller.close();
    },
  });
  const transfers = new TransferProgress();
  for await (const _ of monitorResponse(new Response(body), transfers).body!) {
    await setImmediate();
    clock.advance(1_000);
  }
  assert.equal(transfers.movedAt, -Infinity);
});
