import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";

import { Client } from "@quorate/client/web";

import { needsServer, patient, startServer } from "../servers.js";

// Node.js has the `fetch` of browsers.
test("the client for browsers calls, watches and caches", needsServer, async (context) => {
  const server = await startServer(context);
  const client = new Client(`http://${server.addresses.grpc}`, patient);
  try {
    await client.create("/a/b", "1", { parents: true });
    await assert.rejects(client.create("/a/b"), { reason: "NODE_EXISTS", path: "/a/b" });
    const cache = await client.cache("/a/b", { decode: Number });
    const watch = client.watch("/a", { recursive: true, data: true });
    await watch.start();
    await client.set("/a/b", "2");
    const { value: event } = await watch.next();
    assert.ok(event && "text" in event);
    assert.deepEqual([event.type, event.path, event.text], ["changed", "/a/b", "2"]);
    for await (const { value } of cache.changes()) if (value === 2) break;
  } finally {
    client.close();
  }
});

test("the client for browsers passes a hanging server, also if health checks fail", needsServer, async (context) => {
  const server = await startServer(context);
  const { fetch } = globalThis;
  for (const blocksProbe of [false, true]) {
    let hanging: string | undefined;
    let lostCalls = 0;
    // The order is random, so the address that is tried first hangs.
    const { mock } = context.mock.method(globalThis, "fetch", async (url: string, init: RequestInit) => {
      const { host, pathname } = new URL(url);
      const isProbe = pathname.includes("grpc.health");
      if (host === (hanging ??= host)) {
        if (isProbe) await once(init.signal!, "abort");
        else lostCalls++;
      } else if (!isProbe || !blocksProbe) return fetch(`http://${server.addresses.grpc}${pathname}`, init);
      throw new TypeError("Failed to fetch");
    });
    const client = new Client("http://a.test:1,http://b.test:1", patient);
    await client.get("/").finally(() => client.close());
    mock.restore();
    assert.equal(lostCalls, 0);
  }
});
