import assert from "node:assert/strict";
import { test } from "node:test";

import { needsServer, patient, startServer } from "../servers.js";

type Json = Record<string, unknown>;

const jsonOf = (value: unknown) => JSON.parse(JSON.stringify(value)) as Json;

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

test("znodes, stats, events and errors have the JSON of the HTTP API", needsServer, async (context) => {
  const { client, addresses } = await startServer(context);
  const http = async (path: string, accept = "application/json") => {
    const response = await fetch(`http://${addresses.http}/v1/${path}`, { headers: { accept } });
    return (await response.json()) as Json;
  };
  const { stat } = await client.create("/j", "\ufeffgrün");
  const session = await client.openSession(patient);
  await session.create("/j/bytes", Uint8Array.of(255, 0), { mode: "ephemeral" });
  const acl = [{ perms: 1 + 4 + 16, scheme: "world", id: "anyone" }];
  await client.create("/j/lease", "", { mode: "ttl", ttlMs: 600_000, acl });
  await client.create("/null");

  for (const path of ["/j", "/j/bytes", "/j/lease", "/null"]) {
    const expected = await http(`znodes${path}`, "application/vnd.quorate+json");
    assert.deepEqual(jsonOf(await client.get(path)), expected);
    assert.deepEqual(jsonOf(await client.exists(path)), expected.stat);
  }
  assert.deepEqual(jsonOf(await collect(client.children("/j"))), (await http("children/j")).children);
  const children = await collect(client.children("/j", { data: true }));
  assert.deepEqual(jsonOf(children), (await http("children/j?with=stat,data")).children);
  const tree = await collect(client.tree("/j", { data: true, acl: true }));
  assert.deepEqual(jsonOf(tree), (await http("tree/j?with=data,acl")).znodes);

  const watch = client.watch("/j/bytes", { after: { zxid: stat.czxid }, data: true });
  const { events } = await http(`watch?path=/j/bytes&data=true&wait=30s&from=0x${stat.czxid.toString(16)}`);
  const { id: _id, ...event } = (events as Json[])[0]!;
  assert.deepEqual(jsonOf((await watch.next()).value), event);

  const { code, detail, path, zxid } = await http("znodes/missing");
  const own = { reason: "NO_NODE", maybeApplied: false };
  assert.deepEqual(await client.get("/missing").catch(jsonOf), { ...own, code, detail, path, zxid });
});
