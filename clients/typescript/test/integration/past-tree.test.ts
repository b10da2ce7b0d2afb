import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { Client, type TreeOptions, type ZnodeClient } from "@quorate/client";
import { Client as WebClient } from "@quorate/client/web";

import { needsServer, patient, startServer, until } from "../servers.js";

/** Returns the path and the text of `/a` and of each of its descendants. */
async function treeAt(client: ZnodeClient, point: TreeOptions): Promise<string[]> {
  const znodes: string[] = [];
  for await (const { path, text } of client.tree("/a", { data: true, ...point })) znodes.push(`${path}=${text ?? ""}`);
  return znodes;
}

for (const platform of ["Node.js", "browsers"]) {
  const start = async (context: TestContext, args: string[] = []): Promise<ZnodeClient> => {
    const { addresses } = await startServer(context, { args });
    const address = `http://${addresses.grpc}`;
    const client = platform === "browsers" ? new WebClient(address, patient) : new Client(address, patient);
    context.after(() => client.close());
    return client;
  };

  test(`the client for ${platform} reads a deleted tree as it was`, needsServer, async (context) => {
    const client = await start(context);
    const { stat: before } = await client.create("/clock");
    const { stat: created } = await client.create("/a/b", "old", { parents: true });
    // The deletion has to be in a later millisecond of the leader's clock.
    await until(async () => {
      const { stat: clock } = await client.set("/clock", "");
      return clock.mtimeMs > created.ctimeMs;
    });
    await client.delete("/a", { recursive: true });

    assert.deepEqual(await treeAt(client, { atZxid: created.czxid }), ["/a=", "/a/b=old"]);
    assert.deepEqual(await treeAt(client, { atTime: new Date(created.ctimeMs) }), ["/a=", "/a/b=old"]);

    await client.create("/a");
    await assert.rejects(treeAt(client, { atZxid: before.czxid }), { reason: "NO_NODE", path: "/a" });
  });

  test(`the client for ${platform} reports a tree before the history as compacted`, needsServer, async (context) => {
    const client = await start(context, ["--history-bytes", "1MiB"]);
    const { stat: created } = await client.create("/a");
    for (let writes = 0; writes < 30; writes++) await client.set("/a", new Uint8Array(100_000));
    for (const point of [{ atZxid: created.czxid }, { atZxid: 0n }, { atTime: new Date(0) }]) {
      await assert.rejects(treeAt(client, point), { reason: "COMPACTED", message: /reaches back to/ });
    }
  });
}
