import assert from "node:assert/strict";
import { test } from "node:test";

import { Client } from "@quorate/client";

import { needsServer, patient, startServer, until } from "../servers.js";

test("streams that end because of their age disturb no watch, cache or lock", needsServer, async (t) => {
  const { client: writer, addresses } = await startServer(t, { args: ["--watch-age-max-ms", "1000"] });
  const session = await writer.openSession(patient);
  const lock = await session.acquireLock("/lock");
  let resumptions = 0;
  const logger = { warn: t.mock.fn(), debug: (text: string) => (resumptions += Number(text.includes("watch of /n"))) };
  // A watch that shares its connection with a session does not end.
  using reader = new Client(addresses.grpc, { ...patient, logger });
  const cache = await reader.cache("/", { children: true });
  const watch = reader.watch("/n", { initial: true, data: true });
  assert.equal((await watch.next()).value?.type, "synced");
  for (let value = 0; resumptions < 2; value++) {
    await reader.set("/n", String(value), { upsert: true });
    const { value: event } = await watch.next();
    assert.equal(event && "text" in event && event.text, String(value));
    await until(() => cache.znodes.get("/n")?.text === String(value));
    assert.equal(watch.health.stale ?? cache.health.stale ?? cache.problem, undefined);
  }
  assert.deepEqual([logger.warn.mock.callCount(), lock.signal.aborted, session.state], [0, false, "CONNECTED"]);
  await session.transaction([lock.check]);
});
