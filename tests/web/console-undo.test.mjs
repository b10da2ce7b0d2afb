// The console's history names who has changed a subtree, and goes back to the state before a transaction.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { button, Client, dialog, link, openConsole, ownIssuer, shows, signIn } from "./harness/console.mjs";
import { Server } from "./harness/processes.mjs";

const goBackButtons = (page) => button(page, "Go back to before this");

async function goBack(page, counts) {
  await shows(dialog(page), counts);
  await button(dialog(page), "Go back").click();
  await shows(page, `Went back: ${counts}.`);
}

async function start(t, values, address, options) {
  const server = await Server.start(t, { args: ["--record-authors"] });
  const client = new Client(server.http);
  await client.put(values);
  const open = () => openConsole(t, server.http, address, options);
  return { client, open };
}

/** A server with the tenant `shop`. */
async function startShop(t) {
  const { args, mint } = ownIssuer(t);
  const server = await Server.start(t, { args: [...args, "--record-authors"] });
  const operator = mint("olga", "super");
  await new Client(server.http, operator).send("POST", "tenants", { name: "shop" });
  const ann = mint("ann", "znode:read,znode:write", "--tenant", "shop");
  return { server, operator, ann };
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
  await goBackButtons(newest).click();
  await goBack(page, "1,501 new, 0 changed, 0 deleted");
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
  const { x, y, width, height } = await goBackButtons(page).first().boundingBox();
  assert.ok(x + width <= viewport.width && y + height <= viewport.height, "the button needs no scrolling");
  await goBackButtons(page).first().click();
  await goBack(page, "2 new, 0 changed, 0 deleted");
  assert.deepEqual(await client.tree("/app"), { "/app": "top", "/app/host": "db1\n" });
});

test("going back undoes all later changes, and leaves sessions alone", async (t) => {
  const { client, open } = await start(t, { "/app/color": "blue", "/app/size": "1" }, "#/tree/app?tab=history");
  await client.openSession({ "/app/gone": "" }).then((id) => client.send("DELETE", `sessions/${id}`));
  await client.put({ "/app/color": "red" });
  await client.delete("/app/size");
  await client.put({ "/app/new": "", "/apple": "stays" });
  await client.openSession({ "/app/members/a": "" });
  const page = await open();
  await goBackButtons(page.locator(".transaction", { hasText: "red" })).click();
  await goBack(page, "1 new, 1 changed, 1 deleted");
  const expected = { "/app": null, "/app/color": "blue", "/app/members": "", "/app/members/a": "", "/app/size": "1" };
  assert.deepEqual(await client.tree("/app"), expected);
  assert.equal(await client.get("/apple"), "stays");
});

test("nothing goes back if a znode has changed since the preview", async (t) => {
  const { client, open } = await start(t, { "/app/color": "blue" }, "#/tree/app?tab=history");
  await client.put({ "/app/color": "red" });
  const page = await open();
  const acl = [{ scheme: "world", id: "anyone", perms: "rw" }];
  const changes = [() => client.put({ "/app/color": "red" }), () => client.send("PUT", "acls/app/color", { acl })];
  for (const change of changes) {
    await goBackButtons(page.locator(".transaction", { has: page.locator("del") })).click();
    await shows(dialog(page), "0 new, 1 changed, 0 deleted");
    await change();
    await button(dialog(page), "Go back").click();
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
  await goBackButtons(page).first().click();
  await goBack(page, "1 new, 0 changed, 0 deleted");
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
  await goBackButtons(page.locator(".transaction", { hasText: "1 deleted" })).click();
  await shows(page, "/key was private then, and others could read it now");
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
