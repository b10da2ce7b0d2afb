// The console's screens for operators: locks and sessions, limits, watch; and a gateway that is read-only.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";

import {
  button,
  Client,
  dialog,
  isGone,
  link,
  openConsole,
  ownIssuer,
  row,
  shows,
  showsValue,
  signIn,
} from "./harness/console.mjs";
import { Server, startQuorate, until } from "./harness/processes.mjs";

const tableRow = (page, table, text) => page.getByRole("table", { name: table }).getByRole("row", { name: text });

test("a lock shows its holder and its queue, and the next one gets it when the holder's session is ended", async (t) => {
  const server = await Server.start(t);
  const page = await openConsole(t, server.http, "#/tree/locks/deploy");
  const lock = (name) =>
    startQuorate(t, ["lock", "/locks/deploy", "--data", name, "--server", server.grpc, "--session-timeout", "300s"]);
  const holder = lock("host-1");
  await tableRow(page, "Lock /locks/deploy", /Holder host-1 .* 127\.0\.0\.1:\d+ gRPC/).waitFor();
  const next = lock("host-2");
  await tableRow(page, "Lock /locks/deploy", /Waiting #1 host-2/).waitFor();
  const exit = once(holder, "exit");
  await button(page, /^End session 0x/)
    .first()
    .click();
  await shows(dialog(page), "End the session of host-1?");
  await shows(dialog(page), "Holder /locks/deploy as host-1");
  await button(page, "End session").click();
  await tableRow(page, "Lock /locks/deploy", /Holder host-2/).waitFor();
  assert.equal((await exit)[0], 8, "the lock is lost");
  await tableRow(
    page,
    "Last holders",
    /was ended by an anonymous operator.* It held the lock \/locks\/deploy/,
  ).waitFor();
  next.kill("SIGKILL");
  await tableRow(page, "Lock /locks/deploy", /Holder host-2 .* Disconnected/).waitFor();
});

test("a free lock shows how its last holder gave it up", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.put({ "/locks/deploy": "" });
  const id = await client.openSession({ "/locks/deploy/lock-": "" });
  const page = await openConsole(t, server.http, "#/tree/locks/deploy");
  await tableRow(page, "Lock /locks/deploy", /Holder/).waitFor();
  await client.send("DELETE", "znodes/locks/deploy/lock-0000000000");
  await tableRow(page, "Last holders", `an anonymous caller removed the znode of session ${id}`).waitFor();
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

test("ending a session with two locks names the chosen one, and shows both and the warning at once", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.openSession({ "/locks/b/lock-": "other" });
  const id = await client.openSession({ "/locks/a/lock-": "backup", "/locks/b/lock-": "deploy", "/up/host-1": "" });
  const page = await openConsole(t, server.http, "#/sessions", { viewport: { width: 1024, height: 500 } });
  await button(tableRow(page, "Lock /locks/b", /deploy/), /^End session/).click();
  await shows(dialog(page), "End the session of deploy?");
  const visible = await dialog(page).locator(".body").boundingBox();
  for (const text of ["Its locks pass", "Holder /locks/a as backup", "Waiting #1 /locks/b as deploy", "/up/host-1"]) {
    const { y, height } = await dialog(page).getByText(text).boundingBox();
    assert.ok(y >= visible.y && y + height <= visible.y + visible.height, text);
  }
  await page.keyboard.press("Escape");
  await button(tableRow(page, "Sessions", id), /^End session/).click();
  await shows(dialog(page), `End the session ${id}?`);
});

test("the filter finds a name of the column Who, also far back in a queue", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  for (let at = 0; at < 9; at++) await client.openSession({ "/locks/a/lock-": `Build-${at} pid 7` });
  await client.openSession({ "/locks/b/lock-": "other" });
  const page = await openConsole(t, server.http, "#/sessions");
  await page.getByRole("searchbox").fill("build-8 pid");
  await shows(page, "1 of 10");
  await tableRow(page, "Lock /locks/a", /Holder Build-0/).waitFor();
  await tableRow(page, "Lock /locks/a", /Waiting #8 Build-8/).waitFor();
  assert.equal(await page.getByRole("table", { name: "Lock /locks/b" }).count(), 0);
});

test("limits and quotas take the units of the command line, and number fields refuse all else", async (t) => {
  const { args, mint } = ownIssuer(t);
  const server = await Server.start(t, { args });
  const token = mint("olga", "super");
  const client = new Client(server.http, token);
  await client.send("POST", "tenants", { name: "shop" });
  await client.put({ "/app": "" });
  const page = await openConsole(t, server.http, "#/tenants");
  await signIn(page, token);
  // Keys are pressed, because that is where a browser drops letters.
  async function type(label, text) {
    await page.getByLabel(label, { exact: true }).clear();
    await page.keyboard.type(text);
  }
  async function refuses(label, text, message) {
    await type(label, text);
    await page.keyboard.press("Enter");
    await shows(dialog(page).getByRole("alert"), `“${text}” is ${message}`);
  }
  async function save(label, text) {
    await type(label, text);
    await page.keyboard.press("Enter");
    await isGone(dialog(page));
  }

  await button(page, "Limits shop").click();
  for (const text of ["5MB", "1.5GiB", "MiB", "-1", "1e3"]) await refuses("Bytes of data", text, "not a size");
  await refuses("Bytes of data", "99999999999GiB", "too large");
  await type("Bytes of data", "2GiB");
  await type("Written bytes per second", "64KiB");
  for (const text of ["10k", "1KiB", "1,000"]) await refuses("Znodes", text, "not a whole number");
  await save("Znodes", "none");
  const { limits } = await client.send("GET", "tenants/shop");
  assert.deepEqual([limits.bytes, limits.write_rate, limits.znodes ?? null], [2 ** 31, 65_536, null]);
  await shows(page, "of 2 GiB");
  await button(page, "Limits shop").click();
  assert.equal(await page.getByLabel("Bytes of data").inputValue(), "2GiB");

  await page.goto(`${server.http}/console/#/tree/app?tab=quota`);
  await button(page, "Set a quota").click();
  await refuses("Hard limit of bytes", "1M", "not a size");
  await save("Hard limit of bytes", "1MiB");
  assert.match(await client.get("/zookeeper/quota/app/zookeeper_limits"), /byteHardLimit=1048576;/);

  await button(page, "New child").click();
  await page.getByLabel(/^Name/).fill("brief");
  await page.getByLabel("Kind").selectOption("ttl");
  await refuses("Time to live in seconds", "10m", "not a whole number");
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
