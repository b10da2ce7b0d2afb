// Several znodes at once in the console: create, copy, move, delete, export and import.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import {
  button,
  changedLines,
  Client,
  dialog,
  isGone,
  openConsole,
  row,
  shows,
  showsValue,
} from "./harness/console.mjs";
import { directory, quorate, Server } from "./harness/processes.mjs";

const READ_ONLY = [{ scheme: "world", id: "anyone", perms: "r" }];

async function start(t, address) {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.put({ "/app": "top", "/app/a/x": "1", "/app/b": Buffer.of(255), "/app/c": "3" });
  const cli = (...args) => quorate([...args, "--server", server.grpc]);
  return { client, cli, page: await openConsole(t, server.http, address) };
}

async function confirm(page, label) {
  await button(dialog(page), label).click();
  await isGone(dialog(page));
}

async function importFile(page, file) {
  await button(page, "Import").click();
  await page.getByLabel(/^File/).setInputFiles(file);
  await button(page, "Preview").click();
  await button(dialog(page), "Import").click();
}

const moved = (tree, from, to) =>
  Object.fromEntries(Object.entries(tree).map(([path, data]) => [path.replace(from, to), data]));

test("a new znode gets its parents, and the tree shows it", async (t) => {
  const { client, page } = await start(t, "#/tree/app");
  await button(page, "New child").click();
  await dialog(page).getByLabel(/^Name/).fill("jobs/job-");
  await dialog(page).getByLabel("Value").fill("first");
  await dialog(page).getByLabel("Kind").selectOption("sequential");
  await confirm(page, "Create");
  await page.getByRole("treeitem", { name: "job-0000000000", selected: true }).waitFor();
  await showsValue(page, "first");
  assert.equal(await client.get("/app/jobs/job-0000000000"), "first");
});

test("a copy keeps values and ACLs, and a move loses no write", async (t) => {
  const { client, page } = await start(t, "#/tree/app");
  await client.send("PUT", "acls/app/a", { acl: [{ ...READ_ONLY[0], perms: "dr" }] });
  const original = await client.tree("/app");
  await button(page, "Copy").click();
  await page.getByLabel(/^New path/).fill("/new/copy");
  await confirm(page, "Copy 5 znodes");
  assert.deepEqual(await client.tree("/new/copy"), moved(original, "/app", "/new/copy"));
  assert.equal((await client.send("GET", "acls/new/copy/a")).acl[0].perms, "dr");

  await page.getByRole("heading", { name: "copy" }).waitFor();
  await button(page, "Move").click();
  await page.getByLabel(/^New path/).fill("/moved");
  await client.put({ "/new/copy/c": "later" });
  await button(page, "Move 5 znodes").click();
  await shows(page, "nothing was done");
  assert.equal(await client.get("/moved"), undefined);
  await confirm(page, "Cancel");
  await button(page, "Move").click();
  await page.getByLabel(/^New path/).fill("/moved");
  await confirm(page, "Move 5 znodes");
  assert.deepEqual([await client.get("/moved/c"), await client.get("/new/copy")], ["later", undefined]);
});

test("a move neither undoes a change of an ACL nor loses its digests", async (t) => {
  const { client, page } = await start(t, "#/tree/app/c");
  await button(page, "Move").click();
  await page.getByLabel(/^New path/).fill("/moved");
  const owner = { scheme: "digest", id: "alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E=", perms: "cdrwa" };
  await client.send("PUT", "acls/app/c", { acl: [owner, ...READ_ONLY] });
  await button(page, "Move 1 znode").click();
  await shows(page, "nothing was done");
  await confirm(page, "Cancel");
  await button(page, "Move").click();
  await shows(page, "has digests that you may not see");
  await button(page, "Export").click();
  await shows(page, "The file lacks the digests in 1 ACL");
  assert.equal(await client.get("/moved"), undefined);
});

test("quotas move with their subtree, and are copied and deleted on request", async (t) => {
  const { client, cli, page } = await start(t, "#/tree/app");
  cli("setquota", "-N", "9", "/app");
  cli("setquota", "-N", "2", "/app/a");
  cli("setquota", "-N", "7", "/app/c");
  cli("delquota", "/app/c");
  const quotas = () =>
    [...cli("listquota").matchAll(/^(\/.*)\n.*?(\d+) used.*hard limit (\d+)/gm)].map((m) => m.slice(1).join());
  await button(page, "Move").click();
  await page.getByLabel(/^New path/).fill("/new/app");
  await confirm(page, "Move 5 znodes");
  assert.deepEqual(quotas(), ["/new/app,5,9", "/new/app/a,2,2"]);

  await page.goto(`${client.base}/console/#/tree/new/app/a`);
  await page.getByRole("heading", { name: "a", exact: true }).waitFor();
  await button(page, "Copy").click();
  await page.getByLabel(/^New path/).fill("/deep/er/copy");
  await page.getByLabel("Copy the quota of /new/app/a, too").check();
  await confirm(page, "Copy 2 znodes");
  assert.deepEqual(quotas(), ["/deep/er/copy,2,2", "/new/app,5,9", "/new/app/a,2,2"]);

  await page.getByRole("heading", { name: "copy" }).waitFor();
  await button(page, "Delete").click();
  await page.getByLabel("Delete the quota of /deep/er/copy, too").check();
  await confirm(page, "Delete 2 znodes");
  assert.deepEqual((await client.send("GET", "children/zookeeper/quota")).children, [{ name: "new" }]);
});

test("an import with too much data in a znode is refused before its preview", async (t) => {
  const { client, page } = await start(t, "#/tree");
  const znodes = [{ path: "/new" }, { path: "/new/large", data: "x".repeat(1_048_488) }];
  const file = join(directory(t), "znodes.json");
  writeFileSync(file, JSON.stringify({ quorate_export: 1, path: "/new", znodes }));
  await button(page, "Import").click();
  await page.getByLabel(/^File/).setInputFiles(file);
  await button(page, "Preview").click();
  await shows(dialog(page), "/new/large is too large");
  assert.equal(await client.get("/new"), undefined);
});

test("an interrupted anonymous import admits no stranger, and a repeated one finishes it", async (t) => {
  const { client, page } = await start(t, "#/tree");
  const children = Array.from({ length: 4094 }, (_, at) => ({ path: `/new/${at}` }));
  const znodes = [
    { path: "/new", data: "secret", acl: [{ scheme: "ip", id: "10.0.0.1", perms: "cdrwa" }] },
    ...children,
  ];
  const file = join(directory(t), "znodes.json");
  writeFileSync(file, JSON.stringify({ quorate_export: 1, path: "/new", znodes }));
  let Authorization;
  await page.route("**/v1/multi", (route) => {
    Authorization ??= route.request().headers().authorization;
    return route.request().postData().includes("set_acl") ? route.abort() : route.continue();
  });
  const status = async (headers) => (await fetch(`${client.base}/v1/acls/new`, { headers })).status;
  await importFile(page, file);
  await shows(dialog(page), "4,095 of 4,097 changes were made");
  assert.deepEqual([await status({}), await status({ Authorization })], [403, 200]);
  await page.unroute("**/v1/multi");
  await page.reload();
  await importFile(page, file);
  await shows(page, "Imported to /new: 1 new");
  assert.equal(await status({ Authorization }), 403);
});

test("queues and locks work after a copy, a move, and an export with an import", async (t) => {
  const { client, cli, page } = await start(t, "#/tree/app");
  await client.put({ "/app/jobs/acct-1000000000": "" });
  cli("create", "/app/jobs/job-0007000004", "", "world:anyone:cdrwa,subtree:numbered:");
  async function useLock(top) {
    const { hold } = await client.send("POST", `locks${top}/lock`);
    await client.send("DELETE", `locks${top}/lock`, undefined, { "Quorate-Hold": hold });
  }
  await useLock("/app");
  await client.put({ "/app/lock": "value" });
  async function check(top, next) {
    assert.match(cli("create", "-s", `${top}/jobs/job-`), new RegExp(`job-000${next}`));
    assert.equal(JSON.parse(cli("export", `${top}/lock`, "--format", "json")).znodes[0].stat.cversion, 2);
    await useLock(top);
  }
  for (const [verb, name, next] of [
    ["Copy", "copy", 7_000_005],
    ["Move", "moved", 7_000_006],
  ]) {
    await button(page, verb).click();
    await page.getByLabel(/^New path/).fill(`/${name}`);
    await confirm(page, new RegExp(`^${verb} \\d+ znodes`));
    await page.getByRole("heading", { name }).waitFor();
    await check(`/${name}`, next);
  }
  const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Export").click()]);
  await page.goto(`${client.base}/console/#/tree`);
  await client.delete("/moved");
  await importFile(page, await download.path());
  await shows(page, "Imported to /moved");
  await check("/moved", 7_000_007);
});

test("only confirmed znodes are deleted, however many", async (t) => {
  const { client, page } = await start(t, "#/tree/app/a");
  await button(page, "Delete").click();
  await dialog(page).waitFor();
  await client.put({ "/app/a/newer": "" });
  await button(page, "Delete 2 znodes").click();
  await dialog(page).getByRole("alert").waitFor();
  assert.equal(await client.get("/app/a/x"), "1");
  await confirm(page, "Cancel");
  await button(page, "Delete").click();
  await dialog(page).waitFor();
  await client.put({ "/app/a/x": "2" });
  await button(page, "Delete 3 znodes").click();
  await shows(dialog(page), "Another client has changed /app/a/x");
  await confirm(page, "Cancel");

  const create = { op: "create", path: "/app/a/n-", mode: "sequential" };
  for (let step = 0; step < 3; step++) await client.multi(Array(4000).fill(create), { Prefer: "return=minimal" });
  for (const name of ["a", "b"]) await row(page, name).click({ modifiers: ["Control"] });
  await button(page, "Delete marked").click();
  await dialog(page).waitFor();
  await client.multi(
    Array.from({ length: 2000 }, (_, at) => ({ op: "delete", path: `/app/a/n-${String(at + 9).padStart(10, "0")}` })),
  );
  let requests = 0;
  page.on("request", (request) => (requests += Number(request.postData()?.includes('"delete"') ?? 0)));
  await confirm(page, "Delete 12,004 znodes");
  assert.ok(requests <= 5, `${requests} txns`);
  assert.deepEqual(await client.tree("/app"), { "/app": "top", "/app/c": "3" });
});

test("the command line imports what the console exports", async (t) => {
  const { client, cli, page } = await start(t, "#/tree/app/c");
  await client.send("PUT", "acls/app/a", { acl: READ_ONLY });
  const original = await client.tree("/app");
  async function exportTo(label, target) {
    const [download] = await Promise.all([page.waitForEvent("download"), button(page, label).click()]);
    cli("import", await download.path(), "--to", target);
    return client.tree(target);
  }
  for (const name of ["a", "c"]) await row(page, name).click({ modifiers: ["Control"] });
  assert.deepEqual(Object.keys(await exportTo("Export marked", "/some")), ["/some", "/some/a", "/some/a/x", "/some/c"]);
  await client.openSession({ "/app/a2/alive": "" });
  await row(page, "app").click();
  await showsValue(page, "top");
  assert.deepEqual(await exportTo("Export", "/all"), { ...moved(original, "/app", "/all"), "/all/a2": "" });
  assert.deepEqual((await client.send("GET", "acls/all/a")).acl, READ_ONLY);
});

test("an export without a znode that may not be read is marked as partial", async (t) => {
  const { client, page } = await start(t, "#/tree/app");
  await client.send("PUT", "acls/app/a", { acl: [{ scheme: "world", id: "anyone", perms: "w" }] });
  const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Export").click()]);
  const lines = readFileSync(await download.path(), "utf8").trimEnd();
  assert.equal(JSON.parse(lines.split("\n").at(-1)).end.partial, true);
});

test("the kind of a znode is shown", async (t) => {
  const { client, page } = await start(t, "#/tree/app/c");
  await client.multi([
    { op: "create", path: "/app/beat", mode: "ttl", ttl_ms: 600_000 },
    { op: "create", path: "/app/box", mode: "container" },
  ]);
  await row(page, "beat").click();
  await shows(page, "TTL 10 min");
  await row(page, "box").click();
  await shows(page, "Container");
});

test("an import writes nothing before its preview is confirmed", async (t) => {
  const { client, cli, page } = await start(t, "#/tree");
  const file = join(directory(t), "znodes.ndjson");
  writeFileSync(file, cli("export", "/"));
  const original = await client.tree("/app");
  await client.delete("/app/a");
  await client.put({ "/app/c": "changed", "/app/extra/y": "" });
  const before = await client.tree("/app");
  async function preview() {
    await button(page, "Import").click();
    await page.getByLabel(/^File/).setInputFiles(file);
    await page.getByLabel("Delete znodes there").check();
    await button(page, "Preview").click();
    await shows(page, "2 new, 1 changed, 2 deleted");
  }
  await preview();
  await dialog(page).getByText("/app/c").click();
  assert.deepEqual(await changedLines(dialog(page)), ["-changed", "+3"]);
  assert.deepEqual(await client.tree("/app"), before);

  await client.put({ "/app/c": "changed again" });
  await button(dialog(page), "Import").click();
  await dialog(page).getByRole("alert").waitFor();
  assert.equal(await client.get("/app/a"), undefined);
  await confirm(page, "Cancel");
  await preview();
  await confirm(page, "Import");
  assert.deepEqual(await client.tree("/app"), original);
});
