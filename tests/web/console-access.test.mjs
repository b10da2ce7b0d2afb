// Access in the console: passwords, the ACLs of subtrees, and protected subtrees.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import {
  button,
  Client,
  dialog,
  isGone,
  link,
  openConsole,
  ownIssuer,
  shows,
  showsValue,
  signIn,
} from "./harness/console.mjs";
import { Server } from "./harness/processes.mjs";

const OPEN = "world:anyone:cdrwa";
const ALICE = "jwt:local/alice:cdrwa";
const TOP = "subtree:protected:";

const entries = (text) =>
  text.split(",").map((entry) => {
    const [scheme, id, perms] = entry.split(":");
    return { scheme, id, perms };
  });
const textOf = (acl) => acl?.map(({ scheme, id, perms }) => `${scheme}:${id}:${perms}`).join();
const create = (client, znodes) =>
  client.multi(
    Object.entries(znodes).map(([path, acl]) => ({ op: "create", path, data: "x", acl: acl && entries(acl) })),
  );

async function aclsOf(client, path) {
  const { znodes } = await client.send("GET", `tree${path}?with=acl`);
  return Object.fromEntries(znodes.map(({ path, acl }) => [path, textOf(acl)]));
}

/** Opens the console for alice. `root` is a super user. */
async function start(t, znodes, address, scopes = "znode:read,znode:write") {
  const { args, mint } = ownIssuer(t);
  const server = await Server.start(t, { args });
  const root = new Client(server.http, mint("root", "super"));
  await create(root, znodes);
  const page = await openConsole(t, server.http, address);
  await signIn(page, mint("alice", scopes));
  async function visit(path, query = "") {
    await page.evaluate((hash) => (location.hash = hash), `#/tree${path}${query}`);
    await page.getByRole("heading", { name: path.split("/").at(-1) || "/", exact: true }).waitFor();
  }
  return { root, page, visit };
}

async function confirm(page, label) {
  await button(dialog(page), label).click();
  await isGone(dialog(page));
}

async function preview(page, buffer, to = "", option = undefined) {
  await button(page, "Import").click();
  await page.getByLabel(/^File/).setInputFiles({ name: "export", mimeType: "application/json", buffer });
  await page
    .getByLabel(/^Import to/)
    .last()
    .fill(to);
  if (option) await page.getByLabel(option).check();
  await button(page, "Preview").click();
}

test("a password is saved as its hash, and opens the znode until it is forgotten", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.put({ "/a": "secret" });
  const page = await openConsole(t, server.http, "#/tree/a?tab=acl");
  // As on plain HTTP to another host.
  await page.evaluate(() => {
    delete Crypto.prototype.subtle;
    Object.defineProperty(window, "isSecureContext", { value: false });
  });
  const digest = (text) => `${text.split(":")[0]}:${createHash("sha1").update(text).digest("base64")}`;
  await button(page, "Edit").click();
  await button(page, "Add an entry").click();
  for (const [at, id] of ["bob:p:ä", digest("eve:pw")].entries()) {
    await page.getByLabel("Scheme").nth(at).selectOption("digest");
    await page.getByLabel("Id", { exact: true }).nth(at).fill(id);
  }
  await confirm(page, "Save");
  const bob = new Client(server.http, undefined, {
    Authorization: `Basic ${Buffer.from("bob:p:ä").toString("base64")}`,
  });
  assert.deepEqual(await aclsOf(bob, "/a"), { "/a": `digest:${digest("bob:p:ä")}:cdrwa,digest:${digest("eve:pw")}:r` });

  await link(page, "Value").click();
  await shows(page, "You may not read this znode");
  await button(page, "Enter a password").click();
  await shows(dialog(page), "plain HTTP");
  await dialog(page).getByLabel("Name").fill("bob");
  await dialog(page)
    .getByLabel(/^Password/)
    .fill("wrong");
  await button(page, "Use the password").click();
  await shows(page, "has no entry for this name and password");
  await dialog(page)
    .getByLabel(/^Password/)
    .fill("p:ä");
  await confirm(page, "Use the password");
  await showsValue(page, "secret");
  await bob.put({ "/a": "newer" });
  await showsValue(page, "newer");
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify([localStorage, sessionStorage, location.href])), /bob/);
  await button(page, "Forget the password").click();
  await shows(page, "You may not read this znode");
});

test("the ACL of a subtree is changed after a preview", async (t) => {
  const inner = { "/app/inner": `${OPEN},${TOP}`, "/app/inner/x": OPEN };
  const hidden = { "/app/hidden": "jwt:local/bob:r" };
  const { root, page, visit } = await start(
    t,
    { "/app": OPEN, "/app/a": OPEN, "/app/a/b": ALICE, "/app/gone": OPEN, ...inner, ...hidden },
    "#/tree/app?tab=acl",
  );
  await button(page, "Edit").click();
  await page.getByLabel("Scheme").selectOption("auth");
  await page.getByLabel("Give this ACL to all znodes below").check();
  await shows(page, "The ACL changes in 2 of 3 znodes below. It stays in 1 other protected subtree");
  await shows(page, "You may not read 1 znode below");
  await root.delete("/app/gone");
  await confirm(page, "Save");
  assert.deepEqual(await aclsOf(root, "/app"), {
    "/app": ALICE,
    "/app/a": ALICE,
    "/app/a/b": ALICE,
    ...inner,
    ...hidden,
  });
  await visit("/app/hidden");
  await shows(page, "With a token, passwords do not count");
});

test("a subtree is protected in one step, and a new child says who will have access", async (t) => {
  const { root, page, visit } = await start(t, { "/p": ALICE, "/p/old": OPEN }, "#/tree/p");
  async function newChild(name, text) {
    await visit("/p");
    await button(page, "New child").click();
    await dialog(page).getByLabel(/^Name/).fill(name);
    await shows(dialog(page), text);
  }
  await newChild("way/mine", `It gets the ACL ${ALICE}`);
  await confirm(page, "Create");
  const mine = { "/p/way": ALICE, "/p/way/mine": ALICE };
  assert.deepEqual(await aclsOf(root, "/p"), { "/p": ALICE, "/p/old": OPEN, ...mine });

  await visit("/p", "?tab=acl");
  await button(page, "Protect it for me").click();
  await shows(page, "The ACL changes in 1 of 3 znodes below");
  await confirm(page, "Save");
  await page.getByRole("switch", { checked: true }).waitFor();
  assert.equal(await page.getByRole("table", { name: "ACL" }).locator("tbody tr").count(), 1);
  await newChild("heir", `It is inside the protected subtree /p. It gets the ACL ${ALICE}`);
  await confirm(page, "Create");
  await newChild("public", "It gets the ACL");
  await page.getByLabel("Access").selectOption("open");
  await shows(page, "An ACL of its own counts even in a protected subtree");
  await confirm(page, "Create");
  const below = { "/p/old": ALICE, "/p/heir": ALICE, "/p/public": OPEN, ...mine };
  assert.deepEqual(await aclsOf(root, "/p"), { "/p": `${ALICE},${TOP}`, ...below });
  await visit("/p/public", "?tab=acl");
  await shows(page, "This znode is inside the protected subtree /p, but it is open");

  await visit("/p", "?tab=acl");
  await button(page, "Edit").click();
  await page.getByLabel("Give this ACL to all znodes below").uncheck();
  await page.getByLabel("Write").uncheck();
  await confirm(page, "Save");
  assert.deepEqual(await aclsOf(root, "/p"), { "/p": `jwt:local/alice:cdra,${TOP}`, ...below });
  await isGone(page.getByRole("table").getByText("Write"));
  await page.getByRole("switch").click();
  await shows(page, "This ends the protection");
  await confirm(page, "Save");
  assert.deepEqual(await aclsOf(root, "/p"), { "/p": "jwt:local/alice:cdra", ...below });
});

test("a subtree that is too large for one txn is protected, with the znodes that are created meanwhile", async (t) => {
  const { root, page } = await start(t, { "/big": OPEN }, "#/tree");
  const child = { op: "create", path: "/big/n-", mode: "sequential" };
  for (let step = 0; step < 3; step++) await root.multi(Array(3400).fill(child), { Prefer: "return=minimal" });
  await page.evaluate(() => (location.hash = "#/tree/big?tab=acl"));
  await button(page, "Protect it for me").click();
  // This ACL leaves alice out, so she could not look for newcomers.
  await page.getByLabel("Scheme").selectOption("jwt");
  await page.getByLabel("Id", { exact: true }).fill("local/bob");
  await shows(page, "The ACL changes in 10,200 of 10,200 znodes below");
  await root.put({ "/big/late/x": "" });
  await confirm(page, "Save");
  const BOB = "jwt:local/bob:cdrwa";
  assert.deepEqual(new Set(Object.values(await aclsOf(root, "/big"))), new Set([`${BOB},${TOP}`, BOB]));
});

test("protection warns of widened znodes, and of an ACL without an administrator", async (t) => {
  const TEAM = `${ALICE},jwt:local/bob:r`;
  const { page } = await start(t, { "/p": `${TEAM},${TOP}`, "/p/a": TEAM, "/p/key": ALICE }, "#/tree/p?tab=acl");
  await button(page, "Edit").click();
  await page.getByLabel("Id", { exact: true }).last().fill("local/web");
  await shows(dialog(page), "/p/key gains jwt:local/web:r");
  await isGone(page.getByText("/p/a gains"));
  await page.getByLabel("Id", { exact: true }).first().fill("corp/alice");
  await shows(dialog(page), "have no issuer corp");
  await shows(dialog(page), "change this ACL again");
});

test("a member loses access to all that the owner may change, and the rest is named", async (t) => {
  const BOB = "jwt:local/bob:cdrwa";
  const [BEFORE, AFTER] = [`${ALICE},${BOB}`, `${ALICE},jwt:local/eve:cdrwa`];
  const kept = { "/p/a/hidden": BOB, "/p/shown": `${BOB},jwt:local/alice:r` };
  const znodes = (acl) => ({ "/p": `${acl},${TOP}`, "/p/a": acl, ...kept, "/p/shown/x": acl });
  const { root, page } = await start(t, znodes(BEFORE), "#/tree/p?tab=acl");
  await button(page, "Edit").click();
  await page.getByLabel("Id", { exact: true }).last().fill("local/eve");
  await shows(page, "You may not read 1 znode below");
  await button(dialog(page), "Save").click();
  await shows(page, "/p is only partly protected");
  assert.deepEqual((await dialog(page).getByRole("listitem").allTextContents()).sort(), Object.keys(kept));
  assert.deepEqual(await aclsOf(root, "/p"), znodes(AFTER));
});

test("a refused protection changes nothing", async (t) => {
  const readers = Array.from({ length: 127 }, (_, at) => `jwt:local/${at}:r`);
  const znodes = { "/p": `${ALICE},${readers}`, "/p/a": OPEN };
  const { root, page } = await start(t, znodes, "#/tree/p?tab=acl");
  await page.getByRole("switch").click();
  await shows(page, "The ACL changes in 1 of 1 znode below");
  await button(dialog(page), "Save").click();
  await shows(dialog(page), "the maximum of 128");
  assert.deepEqual(await aclsOf(root, "/p"), znodes);
});

test("copies and imports name those who gain access to a protected subtree", async (t) => {
  const SHARED = `${ALICE},jwt:local/bob:r`;
  const { root, page } = await start(t, { "/prod": `${ALICE},${TOP}`, "/app": SHARED }, "#/tree/app");
  await button(page, "Copy").click();
  await page.getByLabel(/^New path/).evaluate((input) => ((input.value = "/prod/app"), input.form.requestSubmit()));
  await shows(page, "Nothing was done yet");
  await shows(page, "jwt:local/bob:r, first at /prod/app");
  await confirm(page, "Cancel");
  const znodes = [{ path: "/app", acl: entries(`${SHARED},${TOP}`) }];
  const file = Buffer.from(JSON.stringify({ quorate_export: 1, path: "/app", znodes }));
  await preview(page, file, "/prod/app");
  await shows(page, "jwt:local/bob:r, first at /prod/app");
  await confirm(page, "Cancel");
  await preview(page, file, "/open", /^Give new znodes/);
  await shows(page, "/open could become open to all callers");
  await confirm(page, "Cancel");
  await preview(page, file, "/prod/app", /^Give new znodes/);
  await confirm(page, "Import");
  assert.deepEqual(await aclsOf(root, "/prod/app"), { "/prod/app": ALICE });
});

test("copies and imports inherit in a protected subtree, and keep what was opened there", async (t) => {
  const READER = "jwt:local/alice:dr";
  const source = { "/src": OPEN, "/src/ro": READER, "/src/ro/x": OPEN };
  const { root, page, visit } = await start(
    t,
    { ...source, "/private": ALICE, "/p": `${ALICE},${TOP}`, "/p/public": OPEN },
    "#/tree/src",
  );
  await button(page, "Copy").click();
  await page.getByLabel(/^New path/).fill("/private/copy");
  await shows(page, "All callers will be able to read and change /private/copy and 1 more znode");
  await confirm(page, "Copy 3 znodes");
  const unchanged = { "/private/copy": OPEN, "/private/copy/ro": READER, "/private/copy/ro/x": OPEN };
  assert.deepEqual(await aclsOf(root, "/private/copy"), unchanged);
  await visit("/src");
  await button(page, "Copy").click();
  await page.getByLabel(/^New path/).fill("/p/copy");
  await shows(page, "the ACL of the parent replaces the open one of 2 znodes");
  await confirm(page, "Copy 3 znodes");
  const acls = {
    "/p": `${ALICE},${TOP}`,
    "/p/public": OPEN,
    "/p/copy": ALICE,
    "/p/copy/ro": READER,
    "/p/copy/ro/x": READER,
  };
  assert.deepEqual(await aclsOf(root, "/p"), acls);

  await visit("/p/public");
  await button(page, "Move").click();
  // Enter comes before the warning could.
  await page.getByLabel(/^New path/).evaluate((input) => ((input.value = "/p/open"), input.form.requestSubmit()));
  await shows(page, "Nothing was done yet");
  await confirm(page, "Move 1 znode");
  assert.deepEqual(await aclsOf(root, "/p/open"), { "/p/open": OPEN });

  async function exported(path) {
    await visit(path);
    const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Export").click()]);
    return readFileSync(await download.path());
  }
  await page.getByRole("heading", { name: "open" }).waitFor();
  const before = await aclsOf(root, "/p");
  await preview(page, await exported("/p"), "/q");
  await shows(page, "All callers will be able to read and change /q/open");
  await confirm(page, "Import");
  assert.equal(JSON.stringify(await aclsOf(root, "/q")).replaceAll('"/q', '"/p'), JSON.stringify(before));
  await page.getByRole("heading", { name: "q", exact: true }).waitFor();
  await preview(page, await exported("/src"), "/q/src");
  await confirm(page, "Import");
  assert.deepEqual(await aclsOf(root, "/q/src"), { "/q/src": ALICE, "/q/src/ro": READER, "/q/src/ro/x": READER });
});

test("an import writes a private value to an open znode only on request", async (t) => {
  const { root, page } = await start(t, { "/p": OPEN }, "#/tree");
  const znodes = [
    { path: "/p", data: "secret", acl: entries(`${ALICE},${TOP}`) },
    { path: "/p/new", acl: entries(ALICE) },
  ];
  const file = Buffer.from(JSON.stringify({ quorate_export: 1, path: "/p", znodes }));
  await preview(page, file);
  await shows(page, "This leaves out 1 private value, because all callers can read /p here");
  await confirm(page, "Import");
  assert.deepEqual(await root.tree("/p"), { "/p": "x", "/p/new": null });
  await page.getByRole("heading", { name: "p", exact: true }).waitFor();
  await preview(page, file, "", /^Write private values/);
  await confirm(page, "Import");
  assert.equal(await root.get("/p"), "secret");
});

test("an interrupted import leaves no znode of a protected subtree open, and is finished by a second one", async (t) => {
  const { root, page } = await start(t, { "/other": OPEN }, "#/tree");
  const BOB = "jwt:local/bob:cdrwa,jwt:local/alice:r";
  const children = Array.from({ length: 4094 }, (_, at) => ({ path: `/new/${at}` }));
  const znodes = [{ path: "/new", data: "secret", acl: entries(`${BOB},${TOP}`) }, ...children];
  const file = Buffer.from(JSON.stringify({ quorate_export: 1, path: "/new", znodes }));
  const distinctAcls = async () =>
    [...new Set(Object.values(await aclsOf(root, "/new")))].map((acl) => acl.split(",").sort().join());
  const sorted = (...acls) => acls.map((acl) => acl.split(",").sort().join());
  await page.route("**/v1/multi", (route) =>
    route.request().postData().includes("set_acl") ? route.abort() : route.continue(),
  );
  await preview(page, file);
  await button(dialog(page), "Import").click();
  await shows(dialog(page), "4,095 of 4,097 changes were made");
  assert.deepEqual(await distinctAcls(), sorted(`${BOB},${TOP},${ALICE},digest:unfinished-import:console:`, BOB));
  await confirm(page, "Cancel");
  await page.unroute("**/v1/multi");
  await preview(page, file);
  await confirm(page, "Import");
  assert.deepEqual(await distinctAcls(), sorted(`${BOB},${TOP}`, BOB));
  assert.equal(await root.get("/new"), "secret");
});

test("between the txns of a new ACL, neither a former nor a new reader has a part of the subtree", async (t) => {
  const before = `${ALICE},jwt:local/old:r`;
  const { root, page, visit } = await start(t, { "/p": before, "/p/a": before }, "#/tree");
  const child = { op: "create", path: "/p/a/n-", mode: "sequential", acl: entries(before) };
  for (let step = 0; step < 2; step++) await root.multi(Array(2050).fill(child), { Prefer: "return=minimal" });
  await visit("/p", "?tab=acl");
  await button(page, "Edit").click();
  await page.getByLabel("Id", { exact: true }).last().fill("local/new");
  await page.getByLabel("Give this ACL to all znodes below").check();
  await shows(page, "The ACL changes in 4,101 of 4,101 znodes below");
  const states = [];
  await page.route("**/v1/multi", async (route) => {
    if (route.request().postData().includes("set_acl")) states.push(await aclsOf(root, "/p"));
    await route.continue();
  });
  await confirm(page, "Save");
  assert.ok(states.length > 1);
  for (const acls of states) {
    for (const reader of ["old:r", "new:r"]) {
      const readsParent = acls["/p"].includes(reader) || acls["/p/a"].includes(reader);
      assert.ok(!readsParent || Object.values(acls).every((acl) => acl.includes(reader)), reader);
    }
  }
  assert.deepEqual(new Set(Object.values(await aclsOf(root, "/p"))), new Set([`${ALICE},jwt:local/new:r`]));
});

test("a parent keeps its place in the order if the page cannot tell that the caller may change it", async (t) => {
  const unsure = `${ALICE},jwt:local/old:r`;
  const sure = `world:anyone:a,${unsure}`;
  const { args, mint } = ownIssuer(t);
  const server = await Server.start(t, { args });
  const client = new Client(server.http, mint("root", "super"));
  await create(client, { "/p": sure, "/p/a": unsure, "/p/a/x": sure, "/p/kept": "jwt:local/alice:r" });
  const page = await openConsole(t, server.http, "#/tree/p?tab=acl");
  await page.route("**/v1/whoami", async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, json: { ...(await response.json()), identities: [] } });
  });
  await signIn(page, mint("alice", "znode:read,znode:write"));
  await page.getByRole("switch").click();
  await page.getByLabel("Id", { exact: true }).last().fill("local/new");
  await shows(page, "The ACL changes in 3 of 3 znodes below");
  const states = [];
  await page.route("**/v1/**", async (route) => {
    if (route.request().method() !== "GET") states.push(await aclsOf(client, "/p/a"));
    await route.continue();
  });
  await button(dialog(page), "Save").click();
  await shows(page, "/p is only partly protected");
  // The page goes on reading, and the routes must not call a server that has stopped.
  await page.unrouteAll({ behavior: "wait" });
  for (const reader of ["old:r", "new:r"]) {
    const reading = states.filter((acls) => acls["/p/a"].includes(reader));
    assert.ok(reading.length > 0 && reading.every((acls) => acls["/p/a/x"].includes(reader)), reader);
  }
});

test("an ACL for the whole tree leaves /zookeeper as it is", async (t) => {
  const { root, page } = await start(t, { "/a": OPEN }, "#/tree?tab=acl", "znode:read,znode:write,cluster:admin");
  await button(page, "Edit").click();
  await page.getByLabel("Scheme").selectOption("auth");
  await page.getByLabel("Give this ACL to all znodes below").check();
  await shows(page, "The ACL changes in 1 of 1 znode below");
  await shows(page, "The ACLs in /zookeeper stay");
  await confirm(page, "Save");
  const acls = await aclsOf(root, "/");
  assert.deepEqual([acls["/"], acls["/a"], acls["/zookeeper"]], [ALICE, ALICE, OPEN]);
});
