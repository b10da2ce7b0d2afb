// The console's screens for operators: locks and sessions, watch, cluster; and a gateway that is read-only.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";

import { button, Client, dialog, isGone, link, openConsole, row, shows, showsValue } from "./harness/console.mjs";
import { Ensemble, Server, startQuorate, until } from "./harness/processes.mjs";

const tableRow = (page, table, text) => page.getByRole("table", { name: table }).getByRole("row", { name: text });

test("a lock shows its holder and its queue, and the next one gets it when the holder's session is ended", async (t) => {
  const server = await Server.start(t);
  const page = await openConsole(t, server.http, "#/tree/locks/deploy");
  const lock = (name) =>
    startQuorate(t, ["lock", "/locks/deploy", "--data", name, "--server", server.grpc, "--session-timeout", "60s"]);
  const holder = lock("host-1");
  await tableRow(page, "Lock /locks/deploy", /Holder host-1 .* 127\.0\.0\.1:\d+ gRPC/).waitFor();
  const next = lock("host-2");
  await tableRow(page, "Lock /locks/deploy", /Waiting #1 host-2/).waitFor();
  const exit = once(holder, "exit");
  await button(page, /^End session 0x/)
    .first()
    .click();
  await shows(dialog(page), "End the session of host-1?");
  await shows(dialog(page), /^\/locks\/deploy\/_c_/);
  await button(page, "End session").click();
  await tableRow(page, "Lock /locks/deploy", /Holder host-2/).waitFor();
  assert.equal((await exit)[0], 8, "the lock is lost");
  next.kill("SIGKILL");
  await tableRow(page, "Lock /locks/deploy", /Holder host-2 .* Disconnected/).waitFor();
});

test("a silent session stands out, and the filter finds a session by its znodes", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  const page = await openConsole(t, server.http, "#/sessions");
  const id = await client.openSession({ "/services/api/host-7": "" });
  await client.openSession({ "/services/web/host-8": "" });
  await page.getByRole("searchbox").fill("host-7");
  await shows(page, "1 of 2");
  await tableRow(page, "Sessions", id).waitFor();
  await page.getByRole("searchbox").clear();
  const silent = await client.openSession({ "/services/api/host-9": "" }, 12_000);
  await tableRow(page, "Sessions", new RegExp(`${silent}.*Silent`)).waitFor();
});

test("the watch lists changes, pauses and filters", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  const page = await openConsole(t, server.http, "#/watch/app");
  const paths = () => page.getByRole("table").getByRole("link").allTextContents();
  await shows(page, "Live");
  await client.put({ "/other": "", "/app/a": "first" });
  await shows(page, "first");
  await button(page, "Pause").click();
  await client.put({ "/app/b": "second" });
  await shows(page, "1 newer change");
  assert.deepEqual(await paths(), ["/app/a", "/app"]);
  await button(page, "Resume").click();
  await shows(page, "second");
  await page.getByRole("searchbox").fill("FIRST");
  await isGone(page.getByText("second"));
  assert.deepEqual(await paths(), ["/app/a"]);
});

test("the cluster hands the leadership over, and says what is wrong, also through a separate gateway", async (t) => {
  const { servers } = await Ensemble.start(t);
  const gateway = await Server.startGateway(t, [servers[0].grpc]);
  const page = await openConsole(t, gateway.http, "#/cluster");
  await shows(page, "All is well");
  const target = (
    await button(page, /^Make leader/)
      .first()
      .getAttribute("aria-label")
  ).at(-1);
  await button(page, `Make leader: server ${target}`).click();
  await button(page, "Hand over").click();
  await tableRow(page, "Members", new RegExp(`^${target} leading`)).waitFor();
  process.kill(servers[2].pid, "SIGKILL");
  await shows(page, "Server 3 cannot be reached");
  await shows(page, "If one more voter fails");
});

test("a read-only gateway shows everything, and has no button for a change", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.put({ "/a": "1" });
  await client.put({ "/a": "2" });
  await client.openSession({ "/a/lock-": "host-7" });
  const gateway = await Server.startGateway(t, [server.grpc], { args: ["--http-read-only"] });
  const page = await openConsole(t, gateway.http, "#/tree/a");
  await Promise.all([showsValue(page, "2"), shows(page, "Read-only"), shows(page, "Holder")]);
  await row(page, "a").click({ modifiers: ["Control"] });
  const views = [
    ["Value", "Download"],
    ["History", "Version 0"],
    ["ACL", "world:anyone"],
    ["Quota", "No quota"],
    ["Locks and sessions", "Last heard"],
  ];
  for (const [name, text] of views) {
    await link(page, name).click();
    await shows(page, text);
    assert.deepEqual(
      await button(page, /Edit|Upload|New|Copy|Move|Import|Delete|Restore|Set|End/).allTextContents(),
      [],
      name,
    );
  }
  await until(
    "the gateway refuses a write",
    async () => (await fetch(`${gateway.http}/v1/znodes/a`, { method: "PUT" })).status === 403,
  );
  assert.equal(await client.get("/a"), "2");
});
