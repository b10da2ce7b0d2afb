// The console's history names who has changed a subtree, and takes back one transaction or all from it on.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { button, Client, dialog, link, openConsole, ownIssuer, shows, signIn } from "./harness/console.mjs";
import { Server } from "./harness/processes.mjs";

const undoButtons = (page) => button(page, "Undo this change");
const undoAllButtons = (page) => button(page, "Undo from here on");
const transactionWith = (page, hasText) => page.locator(".transaction", { hasText });

async function confirm(page, created, changed, deleted) {
  await shows(dialog(page), `${created} to create, ${changed} to change, ${deleted} to delete`);
  await button(dialog(page), "Undo").click();
  await shows(page, `Undone: ${created} new, ${changed} changed, ${deleted} deleted.`);
}

async function start(t, values, address, options) {
  const server = await Server.start(t, { args: ["--record-authors"] });
  const client = new Client(server.http);
  await client.put(values);
  const open = () => openConsole(t, server.http, address, options);
  return { client, open };
}

/** A server with the tenant `shop`. */
async function startShop(t, ...settings) {
  const { args, mint } = ownIssuer(t);
  const server = await Server.start(t, { args: [...args, "--record-authors", ...settings] });
  const operator = mint("olga", "super");
  await new Client(server.http, operator).send("POST", "tenants", { name: "shop" });
  const ann = mint("ann", "znode:read,znode:write", "--tenant", "shop");
  const bob = mint("bob", "znode:read,znode:write", "--tenant", "shop");
  return { server, operator, ann, bob, mint };
}

test("a member of a tenant sees who has deleted 1,500 znodes, and has them back with one dialog", async (t) => {
  const { server, operator, ann } = await startShop(t);
  const client = new Client(server.http, ann);
  await client.put({ "/app": "top" });
  const aclOf = (at) => [
    { scheme: "jwt", id: "local/ann", perms: "cdrwa" },
    { scheme: "jwt", id: `local/user${at % 7}`, perms: "r" },
  ];
  const pathOf = (at) => (at < 30 ? `/app/${at}` : `/app/${at % 30}/${at}`);
  const create = (_, at) => ({ op: "create", path: pathOf(at), data: String(at), acl: aclOf(at) });
  await client.multi(Array.from({ length: 1500 }, create));
  const read = async () => (await client.send("GET", "tree/app?with=data,acl")).znodes;
  const content = (znodes) => znodes.map(({ path, data, acl }) => ({ path, data, acl }));
  const before = await read();
  await client.delete("/app");

  const page = await openConsole(t, server.http, "#/tree/app?tab=history");
  await signIn(page, ann);
  const newest = page.locator(".transaction").first();
  await shows(newest, /: 1,501 deleted$/);
  await shows(newest, "by jwt:local/ann");
  await undoButtons(newest).click();
  await confirm(page, "1,501", 0, 0);
  await shows(newest, /: 1,501 created$/);
  const after = await read();
  assert.deepEqual(content(after), content(before));
  assert.equal(new Set(after.map(({ stat }) => stat.czxid)).size, 1);
  assert.equal(await new Client(server.http, operator).get("/app"), undefined);
});

test("a znode comes back with its deleted parent, also on a phone", async (t) => {
  const viewport = { width: 390, height: 660 };
  const values = { "/app": "top", "/app/host": "db1\n", "/app/port": "5432" };
  const { client, open } = await start(t, values, "#/tree/app/host?tab=history", { viewport });
  await client.delete("/app");
  const page = await open();
  await shows(page, "by an anonymous caller");
  const { x, y, width, height } = await undoButtons(page).first().boundingBox();
  assert.ok(x + width <= viewport.width && y + height <= viewport.height, "the button needs no scrolling");
  await undoButtons(page).first().click();
  await confirm(page, 2, 0, 0);
  assert.deepEqual(await client.tree("/app"), { "/app": "top", "/app/host": "db1\n" });
});

test("an undo from a transaction on takes back all later changes, and leaves sessions alone", async (t) => {
  const { client, open } = await start(t, { "/app/color": "blue", "/app/size": "1" }, "#/tree/app?tab=history");
  await client.openSession({ "/app/gone": "" }).then((id) => client.send("DELETE", `sessions/${id}`));
  await client.put({ "/app/color": "red" });
  await client.delete("/app/size");
  await client.put({ "/app/new": "", "/apple": "stays" });
  await client.openSession({ "/app/members/a": "" });
  const page = await open();
  await undoAllButtons(transactionWith(page, "red")).click();
  await confirm(page, 1, 1, 1);
  const expected = { "/app": null, "/app/color": "blue", "/app/members": "", "/app/members/a": "", "/app/size": "1" };
  assert.deepEqual(await client.tree("/app"), expected);
  assert.equal(await client.get("/apple"), "stays");
});

test("one change goes back once, and a later change of the same znode is a conflict", async (t) => {
  const { server, ann, bob } = await startShop(t);
  const [anns, bobs] = [ann, bob].map((token) => new Client(server.http, token));
  await anns.put({ "/app/color": "blue", "/app/size": "small", "/app/password": "old" });
  await anns.put({ "/app/color": "purple", "/app/size": "medium" });
  await bobs.put({ "/app/password": "new", "/app/size": "large" });
  const page = await openConsole(t, server.http, "#/tree/app?tab=history");
  await signIn(page, ann);

  await undoButtons(transactionWith(page, "purple")).click();
  await shows(dialog(page), "jwt:local/ann");
  await confirm(page, 0, 1, 0);
  const expected = { "/app": null, "/app/color": "blue", "/app/password": "new", "/app/size": "large" };
  assert.deepEqual(await anns.tree("/app"), expected);
  await undoButtons(transactionWith(page, "purple").nth(1)).click();
  await shows(dialog(page), "Nothing to undo");
  await page.keyboard.press("Escape");

  await undoButtons(transactionWith(page, "medium").nth(1)).click();
  await shows(page, "its znodes were changed again: /app/size by jwt:local/bob");
  assert.deepEqual(await anns.tree("/app"), expected);
});

test("a removed reader does not come back with the znodes", async (t) => {
  const { server, ann, bob } = await startShop(t);
  const client = new Client(server.http, ann);
  const owner = [
    { scheme: "jwt", id: "local/ann", perms: "cdrwa" },
    { scheme: "subtree", id: "protected", perms: "" },
  ];
  const shared = [...owner, { scheme: "jwt", id: "local/bob", perms: "r" }];
  await client.multi([{ op: "create", path: "/billing", acl: shared }]);
  await client.put({ "/billing/key": "good" });
  await client.put({ "/billing/key": "bad" });
  await client.send("PUT", "acls/billing", { acl: owner });
  await client.delete("/billing");
  const page = await openConsole(t, server.http, "#/tree/billing?tab=history");
  await signIn(page, ann);
  await undoAllButtons(transactionWith(page, "1 changed")).click();
  await shows(dialog(page), "without the access that was taken away");
  await confirm(page, 2, 0, 0);
  assert.equal(await client.get("/billing/key"), "good");
  await assert.rejects(new Client(server.http, bob).send("GET", "tree/billing"), /NO_AUTH|403/);
});

test("a deleted parent above the znode is a conflict, and comes back without its removed reader", async (t) => {
  const { server, ann, bob } = await startShop(t);
  const client = new Client(server.http, ann);
  const owner = [{ scheme: "jwt", id: "local/ann", perms: "cdrwa" }];
  const acl = [...owner, { scheme: "jwt", id: "local/bob", perms: "r" }];
  await client.multi(["/team", "/team/key"].map((path) => ({ op: "create", path, data: "secret", acl })));
  await client.delete("/team/key");
  await client.send("PUT", "acls/team", { acl: owner });
  await client.delete("/team");
  const page = await openConsole(t, server.http, "#/tree/team/key?tab=history");
  await signIn(page, ann);
  await undoButtons(page).first().click();
  await shows(page, "changed again: /team by jwt:local/ann");
  await undoAllButtons(page).first().click();
  await confirm(page, 2, 0, 0);
  for (const path of ["team", "team/key"]) {
    await assert.rejects(new Client(server.http, bob).send("GET", `tree/${path}`), /NO_AUTH|403/);
  }
});

test("znodes that were created again take access away, unless they are a stranger's", async (t) => {
  const { server, ann, bob } = await startShop(t);
  const [anns, bobs] = [ann, bob].map((token) => new Client(server.http, token));
  const owner = [{ scheme: "jwt", id: "local/ann", perms: "cdrwa" }];
  const shared = [...owner, { scheme: "jwt", id: "local/bob", perms: "r" }];
  const readOnly = [{ scheme: "world", id: "anyone", perms: "r" }];
  const closeAndCreateAgain = async (path) => {
    await anns.send("PUT", `acls${path}`, { acl: owner });
    await anns.delete(path);
    await anns.put({ [path]: "" });
  };
  const cases = {
    async "/parent"() {
      await closeAndCreateAgain("/parent");
      return owner;
    },
    async "/successors"() {
      await anns.put({ "/successors/key": "" });
      await closeAndCreateAgain("/successors/key");
      await anns.delete("/successors/key");
      return owner;
    },
    async "/container"() {
      await anns.delete("/container");
      for (const znode of [{ acl: owner }, { mode: "container" }]) {
        await anns.multi([{ op: "create", path: "/container", ...znode }]);
        await anns.delete("/container");
      }
      return owner;
    },
    async "/stranger"() {
      await anns.send("PUT", "acls/stranger", { acl: [{ scheme: "world", id: "anyone", perms: "cdrwa" }] });
      await bobs.multi([{ op: "create", path: "/stranger/key", acl: readOnly }]);
      await bobs.delete("/stranger/key");
      return shared;
    },
  };
  const page = await openConsole(t, server.http);
  await signIn(page, ann);
  for (const [top, later] of Object.entries(cases)) {
    await anns.multi([top, `${top}/key`].map((path) => ({ op: "create", path, data: "secret", acl: shared })));
    await anns.delete(`${top}/key`);
    const expected = await later();
    await page.goto(`${server.http}/console/#/tree${top}/key?tab=history`);
    await undoAllButtons(transactionWith(page, `${top}/key`).filter({ hasText: "1 deleted" }).last()).click();
    await button(dialog(page), "Undo").click();
    await dialog(page).waitFor({ state: "hidden" });
    assert.deepEqual((await anns.send("GET", `tree${top}/key?with=acl`)).znodes[0].acl, expected, top);
  }
});

test("a znode with another ACL than its parent keeps an owner, and no removed user", async (t) => {
  const { server, ann } = await startShop(t);
  const client = new Client(server.http, ann);
  const user = (name, perms) => ({ scheme: "jwt", id: `local/${name}`, perms });
  const anyone = (perms) => ({ scheme: "world", id: "anyone", perms });
  const [owner, bobs] = [[user("ann", "cdrwa")], [user("bob", "cdrwa"), user("ann", "r")]];
  const setAcl = (path, ...entries) => client.send("PUT", `acls${path}`, { acl: [...owner, ...entries] });
  const grantForAWhile = async (path) => {
    await setAcl(path, user("bob", "cdrwa"));
    await client.delete(path);
    await client.multi([{ op: "create", path, acl: owner }]);
  };
  const cases = [
    { parent: [...owner, anyone("r")], acl: [anyone("cdrwa")], later: setAcl, expected: owner },
    { parent: [anyone("cdrwa")], acl: [...bobs, anyone("cdrwa")], later: setAcl, expected: [bobs[0], ...owner] },
    { parent: [anyone("cdrwa")], acl: [...owner, user("bob", "r")], later: grantForAWhile, expected: owner },
    { parent: owner, acl: bobs, later: grantForAWhile, expected: bobs },
  ];
  const page = await openConsole(t, server.http);
  await signIn(page, ann);
  for (const [number, { parent, acl, later, expected }] of cases.entries()) {
    const [top, key] = [`/${number}`, `/${number}/key`];
    await client.multi([{ op: "create", path: top, acl: parent }]);
    await client.multi([{ op: "create", path: key, acl }]);
    await client.delete(key);
    await later(top);
    await page.goto(`${server.http}/console/#/tree${key}?tab=history`);
    await undoAllButtons(transactionWith(page, key).filter({ hasText: "1 deleted" })).click();
    await button(dialog(page), "Undo").click();
    await dialog(page).waitFor({ state: "hidden" });
    assert.deepEqual((await client.send("GET", `tree${key}?with=acl`)).znodes[0].acl, expected, top);
  }
});

test("a znode whose owners were replaced goes to nobody else", async (t) => {
  const { server, mint } = await startShop(t);
  const ann = mint("ann", "znode:read,znode:write", "--tenant", "shop", "--role", "team");
  const admin = mint("tom", "znode:read,znode:write,tenant:admin", "--tenant", "shop");
  const client = new Client(server.http, ann);
  const owner = [{ scheme: "jwt", id: "local/ann", perms: "cdrwa" }];
  await client.multi(["/team", "/team/key"].map((path) => ({ op: "create", path, data: "secret", acl: owner })));
  await client.delete("/team/key");
  await client.send("PUT", "acls/team", { acl: [{ scheme: "role", id: "local/team", perms: "cdrwa" }] });
  const beginUndo = async (token) => {
    const page = await openConsole(t, server.http);
    await signIn(page, token);
    await page.goto(`${server.http}/console/#/tree/team/key?tab=history`);
    await undoAllButtons(transactionWith(page, "/team/key").filter({ hasText: "1 deleted" })).click();
    return page;
  };
  await shows((await beginUndo(admin)).locator("body"), "quorate undo --keep-owners");
  const page = await beginUndo(ann);
  await button(dialog(page), "Undo").click();
  await dialog(page).waitFor({ state: "hidden" });
  assert.deepEqual((await client.send("GET", "tree/team/key?with=acl")).znodes[0].acl, owner);
});

test("an undo from the log gives nothing to a user who came and left", async (t) => {
  const { server, ann } = await startShop(t, "--history-bytes=1MiB");
  const client = new Client(server.http, ann);
  const owner = [{ scheme: "jwt", id: "local/ann", perms: "cdrwa" }];
  const setAcl = (path, acl) => client.send("PUT", `acls${path}`, { acl });
  await client.put({ "/team/dir/key": "secret" });
  await client.put({ "/team/dir/key": "wrong" });
  const shared = [...owner, { scheme: "jwt", id: "local/dave", perms: "r" }];
  for (const path of ["/team/dir", "/team/dir/key"]) await setAcl(path, shared);
  await client.delete("/team/dir/key");
  await setAcl("/team/dir", owner);
  for (let write = 0; write < 8; write++) await client.put({ "/noise": "x".repeat(500_000) });
  const page = await openConsole(t, server.http, "#/tree/team/dir?tab=history");
  await signIn(page, ann);
  await button(page, "Search the log for older changes").click();
  await undoAllButtons(transactionWith(page, "1 changed")).click();
  await confirm(page, 1, 0, 0);
  assert.deepEqual((await client.send("GET", "tree/team/dir/key?with=acl")).znodes[0].acl, owner);
});

test("a znode whose handover was taken back returns to its owner", async (t) => {
  const { server, mint } = await startShop(t);
  const admin = mint("tom", "znode:read,znode:write,tenant:admin", "--tenant", "shop");
  const client = new Client(server.http, admin);
  const [anns, daves] = ["ann", "dave"].map((name) => [{ scheme: "jwt", id: `local/${name}`, perms: "cdrwa" }]);
  await client.multi(["/team", "/team/key"].map((path) => ({ op: "create", path, data: "secret", acl: anns })));
  await client.put({ "/team": "wrong" });
  for (const path of ["/team", "/team/key"]) await client.send("PUT", `acls${path}`, { acl: daves });
  await client.delete("/team/key");
  await client.send("PUT", "acls/team", { acl: anns });
  const page = await openConsole(t, server.http, "#/tree/team?tab=history");
  await signIn(page, admin);
  await undoAllButtons(transactionWith(page, "1 changed")).click();
  await confirm(page, 1, 1, 0);
  assert.deepEqual((await client.send("GET", "tree/team/key?with=acl")).znodes[0].acl, anns);
});

test("a public znode comes back for those whom its parent still names", async (t) => {
  const { server, ann } = await startShop(t);
  const client = new Client(server.http, ann);
  const user = (name, perms) => ({ scheme: "jwt", id: `local/${name}`, perms });
  const [owner, all] = [user("ann", "cdrwa"), { scheme: "world", id: "anyone", perms: "r" }];
  await client.put({ "/team": "right" });
  await client.multi([{ op: "create", path: "/team/key", data: "v", acl: [owner, user("dave", "r"), all] }]);
  await client.put({ "/team": "wrong" });
  await client.send("PUT", "acls/team/key", { acl: [owner, all] });
  await client.delete("/team/key");
  await client.send("PUT", "acls/team", { acl: [owner, user("bob", "r")] });
  const page = await openConsole(t, server.http, "#/tree/team?tab=history");
  await signIn(page, ann);
  await undoAllButtons(transactionWith(page, "1 changed")).click();
  await confirm(page, 1, 1, 0);
  assert.deepEqual((await client.send("GET", "tree/team/key?with=acl")).znodes[0].acl, [owner, user("bob", "r")]);
});

test("an open znode inherits the digests of a later protection, which the caller may not see", async (t) => {
  const { server, ann, mint } = await startShop(t);
  const admin = new Client(server.http, mint("tom", "znode:read,znode:write,tenant:admin", "--tenant", "shop"));
  const team = [
    { scheme: "digest", id: "adm:2jmj7l5rSw0yVb/vlWAYkK/YBwk=", perms: "cdrwa" },
    { scheme: "jwt", id: "local/ann", perms: "cdrw" },
  ];
  const own = [{ scheme: "jwt", id: "local/ann", perms: "cdrwa" }];
  const paths = ["/team/dir", "/team/dir/own", "/team/dir/own/key"];
  await admin.put({ "/team/dir/own/key": "v" });
  await admin.send("PUT", "acls/team/dir/own", { acl: own });
  await admin.multi(paths.toReversed().map((path) => ({ op: "delete", path })));
  await admin.send("PUT", "acls/team", { acl: [...team, { scheme: "subtree", id: "protected", perms: "" }] });
  const page = await openConsole(t, server.http, "#/tree/team?tab=history");
  await signIn(page, ann);
  await undoAllButtons(transactionWith(page, "3 deleted")).click();
  await confirm(page, 3, 0, 0);
  const acls = (await admin.send("GET", "tree/team/dir?with=acl")).znodes.map(({ acl }) => acl);
  assert.deepEqual(acls, [team, own, own]);
});

test("an open znode does not inherit digests together with a user whom it had lost", async (t) => {
  const { server, ann, mint } = await startShop(t);
  const admin = new Client(server.http, mint("tom", "znode:read,znode:write,tenant:admin", "--tenant", "shop"));
  const user = (name, perms) => ({ scheme: "jwt", id: `local/${name}`, perms });
  const web = { scheme: "digest", id: "web:2jmj7l5rSw0yVb/vlWAYkK/YBwk=", perms: "r" };
  const team = [user("eve", "cdrwa"), user("ann", "cdrw")];
  const protection = { scheme: "subtree", id: "protected", perms: "" };
  await admin.put({ "/team/key": "v", "/team/other": "right" });
  await admin.put({ "/team/other": "wrong" });
  await admin.send("PUT", "acls/team", { acl: [...team, web, user("bob", "r"), protection] });
  await admin.send("PUT", "acls/team/key", { acl: [...team, web] });
  await admin.delete("/team/key");
  const page = await openConsole(t, server.http, "#/tree/team?tab=history");
  await signIn(page, ann);
  await undoAllButtons(transactionWith(page, "1 changed")).click();
  await shows(dialog(page), "These will lack passwords that you may not see");
  await confirm(page, 1, 1, 0);
  assert.deepEqual((await admin.send("GET", "tree/team/key?with=acl")).znodes[0].acl, team);
});

test("an open znode inherits digests and a new user from a parent that was created again", async (t) => {
  const { server, ann, mint } = await startShop(t);
  const admin = new Client(server.http, mint("tom", "znode:read,znode:write,tenant:admin", "--tenant", "shop"));
  const team = [
    { scheme: "digest", id: "adm:2jmj7l5rSw0yVb/vlWAYkK/YBwk=", perms: "cdrwa" },
    { scheme: "jwt", id: "local/ann", perms: "cdrw" },
  ];
  const eve = { scheme: "jwt", id: "local/eve", perms: "r" };
  const protection = { scheme: "subtree", id: "protected", perms: "" };
  await admin.put({ "/team/dir/key": "right" });
  await admin.put({ "/team/dir/key": "wrong" });
  await admin.send("PUT", "acls/team", { acl: [...team, protection] });
  await admin.multi(["/team/dir/key", "/team/dir"].map((path) => ({ op: "delete", path })));
  await admin.multi([{ op: "create", path: "/team/dir", data: "new" }]);
  await admin.send("PUT", "acls/team", { acl: [...team, eve, protection] });
  const page = await openConsole(t, server.http, "#/tree/team/dir/key?tab=history");
  await signIn(page, ann);
  await undoAllButtons(transactionWith(page, "1 changed")).click();
  await confirm(page, 1, 0, 0);
  assert.deepEqual((await admin.send("GET", "tree/team/dir/key?with=acl")).znodes[0].acl, [...team, eve]);
});

test("a value goes back below a new parent that has got a further reader inside of a protection", async (t) => {
  const { server, ann } = await startShop(t);
  const client = new Client(server.http, ann);
  const acl = [{ scheme: "jwt", id: "local/ann", perms: "cdrwa" }];
  const shared = [...acl, { scheme: "jwt", id: "local/eve", perms: "r" }];
  const lineage = ["/team/dir", "/team/dir/key"];
  await client.put({ "/team/dir/key": "right" });
  await client.multi(["create", "delete"].map((op) => ({ op, path: "/team/dir/key/marker" })));
  await client.send("PUT", "acls/team", { acl: [...acl, { scheme: "subtree", id: "protected", perms: "" }] });
  for (const path of lineage) await client.send("PUT", `acls${path}`, { acl });
  await client.multi(lineage.toReversed().map((path) => ({ op: "delete", path })));
  await client.multi(lineage.map((path) => ({ op: "create", path, data: "new" })));
  for (const path of lineage) await client.send("PUT", `acls${path}`, { acl: shared });
  const page = await openConsole(t, server.http, "#/tree/team/dir/key?tab=history");
  await signIn(page, ann);
  await undoAllButtons(transactionWith(page, "marker")).click();
  await confirm(page, 0, 1, 0);
  assert.equal(await client.get("/team/dir/key"), "right");
});

test("a new ancestor that the caller may only administer prevents no undo", async (t) => {
  const { server, ann } = await startShop(t);
  const client = new Client(server.http, ann);
  await client.put({ "/dir/key": "right" });
  await client.multi(["/dir/key", "/dir"].map((path) => ({ op: "delete", path })));
  await client.put({ "/dir/key": "wrong" });
  await client.send("PUT", "acls/dir", { acl: [{ scheme: "jwt", id: "local/ann", perms: "a" }] });
  const page = await openConsole(t, server.http, "#/tree/dir/key?tab=history");
  await signIn(page, ann);
  await undoAllButtons(transactionWith(page, "1 deleted")).click();
  await confirm(page, 0, 1, 0);
  assert.equal(await client.get("/dir/key"), "right");
});

test("a public value that was closed does not go back below a parent that was created again", async (t) => {
  const { server, ann } = await startShop(t);
  const client = new Client(server.http, ann);
  const acl = [{ scheme: "jwt", id: "local/ann", perms: "cdrwa" }];
  const shared = [...acl, { scheme: "jwt", id: "local/bob", perms: "r" }];
  await client.put({ "/team/dir": "new", "/team/dir/key": "secret", "/team/other": "right" });
  await client.put({ "/team/other": "wrong" });
  for (const path of ["team", "team/dir", "team/dir/key"]) await client.send("PUT", `acls/${path}`, { acl });
  await client.multi(["/team/dir/key", "/team/dir"].map((path) => ({ op: "delete", path })));
  await client.multi(["/team/dir", "/team/dir/key"].map((path) => ({ op: "create", path, data: "new", acl: shared })));
  const page = await openConsole(t, server.http, "#/tree/team?tab=history");
  await signIn(page, ann);
  await undoAllButtons(transactionWith(page, "1 changed")).click();
  await shows(page, "/team/dir/key was private then or later, and others could read it now");
  assert.equal(await client.get("/team/dir/key"), "new");
});

test("the preview names a znode that cannot get the passwords of its closed parent", async (t) => {
  const { server, ann, mint } = await startShop(t);
  const admin = new Client(server.http, mint("tom", "znode:read,znode:write,tenant:admin", "--tenant", "shop"));
  const user = (name, perms) => ({ scheme: "jwt", id: `local/${name}`, perms });
  const web = { scheme: "digest", id: "web:2jmj7l5rSw0yVb/vlWAYkK/YBwk=", perms: "r" };
  const team = [user("bob", "cdrwa"), user("ann", "cdrw")];
  await admin.put({ "/team/key": "v" });
  await admin.delete("/team/key");
  await admin.send("PUT", "acls/team", { acl: [...team, web] });
  const page = await openConsole(t, server.http, "#/tree/team?tab=history");
  await signIn(page, ann);
  await undoAllButtons(transactionWith(page, "1 deleted")).click();
  await shows(dialog(page), "These will lack passwords that you may not see");
  await confirm(page, 1, 0, 0);
  assert.deepEqual((await admin.send("GET", "tree/team/key?with=acl")).znodes[0].acl, team);
});

test("a removed password stays removed, although the caller sees only its name in the parent", async (t) => {
  const { server, ann, mint } = await startShop(t);
  const admin = new Client(server.http, mint("tom", "znode:read,znode:write,tenant:admin", "--tenant", "shop"));
  const user = (name, perms) => ({ scheme: "jwt", id: `local/${name}`, perms });
  const web = { scheme: "digest", id: "web:2jmj7l5rSw0yVb/vlWAYkK/YBwk=", perms: "r" };
  const team = [user("bob", "cdrwa"), user("ann", "cdrw")];
  await admin.multi([
    { op: "create", path: "/team", acl: [...team, web] },
    { op: "create", path: "/team/key", acl: [user("ann", "cdrwa"), web] },
  ]);
  await admin.delete("/team/key");
  await admin.send("PUT", "acls/team", { acl: team });
  const page = await openConsole(t, server.http, "#/tree/team?tab=history");
  await signIn(page, ann);
  await undoAllButtons(transactionWith(page, "1 deleted")).click();
  await confirm(page, 1, 0, 0);
  assert.deepEqual((await admin.send("GET", "tree/team/key?with=acl")).znodes[0].acl, [user("ann", "cdrwa")]);
});

test("a filter finds a mistake among heartbeats, and the log has it when the memory does not", async (t) => {
  const { server, ann, bob } = await startShop(t, "--history-bytes=1MiB");
  const [anns, bobs] = [ann, bob].map((token) => new Client(server.http, token));
  await anns.put({ "/app/key": "value" });
  await anns.delete("/app/key");
  for (let beat = 0; beat < 60; beat++) await bobs.put({ "/app/beat": String(beat) });
  const page = await openConsole(t, server.http, "#/tree/app?tab=history");
  await signIn(page, ann);
  const newest = page.locator(".transaction").first();
  await shows(newest, "/app/beat");
  await page.getByLabel("Filter by author").fill("Ann");
  await shows(newest, "1 deleted");
  await page.getByLabel("Filter by author").fill("");
  await shows(newest, "/app/beat");
  await page.getByLabel("Filter by path").fill("key");
  await shows(newest, "1 deleted");

  for (let write = 0; write < 8; write++) await bobs.put({ "/noise": "x".repeat(500_000) });
  await button(page, "Refresh").click();
  await shows(page, "in the server's memory begins after");
  assert.equal(await page.locator(".transaction").count(), 0);
  await button(page, "Search the log for older changes").click();
  await shows(newest, "by jwt:local/ann");
  await undoButtons(newest).click();
  await confirm(page, 1, 0, 0);
  assert.deepEqual(await anns.tree("/app"), { "/app": null, "/app/beat": "59", "/app/key": "value" });
});

test("nothing goes back if a znode has changed since the preview", async (t) => {
  const { client, open } = await start(t, { "/app/color": "blue" }, "#/tree/app?tab=history");
  await client.put({ "/app/color": "red" });
  const page = await open();
  const acl = [{ scheme: "world", id: "anyone", perms: "rw" }];
  const changes = [() => client.put({ "/app/color": "red" }), () => client.send("PUT", "acls/app/color", { acl })];
  for (const change of changes) {
    await undoAllButtons(page.locator(".transaction", { has: page.locator("del") })).click();
    await shows(dialog(page), "0 to create, 1 to change, 0 to delete");
    await change();
    await button(dialog(page), "Undo").click();
    await shows(dialog(page), "another client has changed these znodes");
    assert.equal(await client.get("/app/color"), "red");
    await button(dialog(page), "Cancel").click();
  }
});

test("an opened part of a protected subtree comes back open, and ten digits change no counter", async (t) => {
  const { server, ann } = await startShop(t);
  const client = new Client(server.http, ann);
  const open = [{ scheme: "world", id: "anyone", perms: "cdrwa" }];
  const protection = [
    { scheme: "auth", perms: "cdrwa" },
    { scheme: "subtree", id: "protected", perms: "" },
  ];
  await client.multi([{ op: "create", path: "/team", acl: protection }]);
  await client.put({ "/team/1700000000": "public" });
  await client.send("PUT", "acls/team/1700000000", { acl: open });
  await client.delete("/team/1700000000");
  const page = await openConsole(t, server.http, "#/tree/team/1700000000?tab=history");
  await signIn(page, ann);
  await undoButtons(page).first().click();
  await confirm(page, 1, 0, 0);
  const [parent, restored] = (await client.send("GET", "tree/team?with=acl")).znodes;
  assert.deepEqual(restored.acl, open);
  assert.equal(parent.stat.cversion, 3);
});

test("a private value does not go back into a znode that was created again as an open one", async (t) => {
  const { server, ann } = await startShop(t);
  const client = new Client(server.http, ann);
  await client.multi([{ op: "create", path: "/key", data: "secret", acl: [{ scheme: "auth", perms: "cdrwa" }] }]);
  await client.delete("/key");
  await client.put({ "/key": "default" });
  const page = await openConsole(t, server.http, "#/tree/key?tab=history");
  await signIn(page, ann);
  await undoAllButtons(transactionWith(page, "1 deleted")).click();
  await shows(page, "/key was private then or later, and others could read it now");
  assert.equal(await client.get("/key"), "default");
});

test("the import of a tenant's export warns outside of that tenant", async (t) => {
  const { server, operator, ann } = await startShop(t);
  await new Client(server.http, ann).put({ "/app/key": "secret" });
  const member = await openConsole(t, server.http, "#/tree/app");
  await signIn(member, ann);
  const downloading = member.waitForEvent("download");
  await button(member, "Export").click();
  const buffer = readFileSync(await (await downloading).path());

  const page = await openConsole(t, server.http, "#/tree/");
  await signIn(page, operator);
  await link(page, "Tree").click();
  await button(page, "Import").click();
  await page.getByLabel(/^File/).setInputFiles({ name: "app.jsonl", mimeType: "application/json", buffer });
  await button(page, "Preview").click();
  await shows(dialog(page), "This file is from the tenant shop, but its znodes go outside of all tenants");
});
