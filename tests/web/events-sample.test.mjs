// The sample in docs/reference/http.md, in a page of another origin: it sends a token, and resumes without a gap.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { launch, serveEmptyPages } from "./harness/browser.mjs";
import { Client, ownIssuer } from "./harness/console.mjs";
import { Server, until } from "./harness/processes.mjs";
import { repository } from "./harness/repository.mjs";

test("the sample of the manual reads an event stream with a token, and resumes it", async (t) => {
  const [, sample] = /```js\n(.*?)```/s.exec(readFileSync(repository("docs/reference/http.md"), "utf8"));
  const origin = await serveEmptyPages(t, sample);
  const { args, mint } = ownIssuer(t);
  const token = mint("alice", "znode:read,znode:write");
  const server = await Server.start(t, { args });
  const gateway = await Server.startGateway(t, [server.grpc], { args: ["--tokens", "--cors-origins", origin] });
  const writer = new Client(server.http, token);
  const url = `${gateway.http}/v1/watch?path=/app&data=true`;
  const page = await (await launch(t)).newPage();
  await page.goto(origin);

  const refused = (url) => window.watch(url, () => "wrong").catch((error) => error.message);
  assert.match(await page.evaluate(refused, url), /TOKEN_REFUSED/);

  function start([url, token]) {
    window.events = [];
    const collect = (event) => window.events.push(event);
    window.watch(url, () => token, collect);
  }
  await page.evaluate(start, [url, token]);
  const values = () => page.evaluate(() => window.events.flatMap((event) => event.data ?? []));
  await until("the stream is open", () => page.evaluate(() => window.events.length > 0));
  // This event arrives in several pieces.
  const large = "ü".repeat(200_000);
  await writer.put({ "/app": large });
  await until("the change arrives", async () => (await values()).length === 1);

  await gateway.kill();
  await writer.put({ "/app": "missed" });
  await gateway.restart();
  await writer.put({ "/app": "last" });
  await until("the last change arrives", async () => (await values()).includes("last"));
  assert.deepEqual(await values(), [large, "missed", "last"]);
});
