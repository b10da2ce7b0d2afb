import assert from "node:assert/strict";
import { test } from "node:test";

import { Client } from "@quorate/client";

import { killLeader, needsServer, patient, startEnsemble } from "../servers.js";

const WRITES = 300;

test("a killed leader causes no error, and interrupts neither a watch nor a lock", needsServer, async () => {
  const ensemble = await startEnsemble();
  const client = new Client(
    ensemble.addresses.map(({ grpc }) => grpc),
    patient,
  );
  try {
    await client.create("/n", "0");
    const watch = client.watch("/n", { data: true });
    await watch.start();
    const session = await client.openSession(patient);
    await session.lock("/lock", async (lock) => {
      for (let value = 1; value <= WRITES; value++) {
        if (value === 50) await killLeader(ensemble.addresses);
        await client.set("/n", String(value));
        assert.equal((await client.get("/n")).text, String(value));
      }
      assert.equal(lock.signal.aborted, false);
      await session.transaction([lock.check, { create: "/done" }]);
    });
    const received: string[] = [];
    for await (const event of watch) {
      if ("text" in event) received.push(event.text);
      if (received.length === WRITES) break;
    }
    assert.deepEqual(
      received,
      Array.from({ length: WRITES }, (_, index) => String(index + 1)),
    );
  } finally {
    client.close();
    await ensemble.stop();
  }
});
