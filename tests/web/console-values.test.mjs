// One znode in the console: its value, history, ACL and quota.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync, gzipSync } from "node:zlib";

import {
  button,
  changedLines,
  Client,
  dialog,
  isGone,
  link,
  openConsole,
  row,
  shows,
  showsValue,
} from "./harness/console.mjs";
import { quorate, Server } from "./harness/processes.mjs";

async function start(t, values, address) {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.put(values);
  return { server, client, page: await openConsole(t, server.http, address) };
}

const editor = (page) => page.getByRole("textbox", { name: /^Value/ });

async function edit(page, text) {
  await button(page, "Edit").click();
  await editor(page).fill(text);
}

async function save(page) {
  await button(dialog(page), "Save").click();
  await isGone(dialog(page));
}

test("a save shows its differences first, and a draft survives a look at other znodes", async (t) => {
  const { client, page } = await start(t, { "/a": '{\r\n"x": 1,\r\n"y": 2\r\n}', "/b": "other" }, "#/tree/a");
  await edit(page, '{\n"x": 1,\n"y": 3,\n}');
  await row(page, "b").click();
  await showsValue(page, "other");
  await row(page, "a").click();
  await button(page, "Review and save").click();
  await shows(dialog(page), "The value was JSON, but the new one is not");
  await button(dialog(page), "Cancel").click();
  await editor(page).fill('{\n"x": 1,\n"y": 3\n}');
  await button(page, "Review and save").click();
  assert.deepEqual(
    (await changedLines(dialog(page))).map((line) => line.trimEnd()),
    ['-"y": 2', '+"y": 3'],
  );
  assert.match(await client.get("/a"), /2/);
  await save(page);
  assert.equal(await client.get("/a"), '{\r\n"x": 1,\r\n"y": 3\r\n}');
  await button(page, "Edit").waitFor();
});

test("the review warns of broken YAML and XML", async (t) => {
  const { page } = await start(t, { "/yaml": "a: 1\nb: 2\n", "/xml": "<a><b/></a>" }, "#/tree");
  for (const [name, broken, valid, warning] of [
    ["yaml", "a: 1\n  b: 2\n", "a:\n  b: 2\n", "The value was YAML, but the new one is not: in line 2"],
    ["xml", "<a><b></a>", "<a><c/></a>", "The value was XML, but the new one is not: in line 1"],
  ]) {
    await row(page, name).click();
    await page.getByRole("heading", { name }).waitFor();
    await edit(page, broken);
    await button(page, "Review and save").click();
    await shows(dialog(page), warning);
    await button(dialog(page), "Cancel").click();
    await editor(page).fill(valid);
    await button(page, "Review and save").click();
    await changedLines(dialog(page));
    assert.equal(await dialog(page).locator(".note").count(), 0);
    await save(page);
  }
});

test("of two tabs, the second one to save sees both versions and decides", async (t) => {
  const { server, client, page } = await start(t, { "/a": "base" }, "#/tree/a");
  const other = await openConsole(t, server.http, "#/tree/a");
  async function conflict(theirs, mine, choice) {
    const base = await client.get("/a");
    await Promise.all([showsValue(page, base), showsValue(other, base)]);
    await Promise.all([edit(other, theirs), edit(page, mine)]);
    await Promise.all([other, page].map((tab) => button(tab, "Review and save").click()));
    await save(other);
    await button(dialog(page), "Save").click();
    await shows(page, "Nothing was saved");
    assert.deepEqual(await changedLines(dialog(page)), [`-${base}`, `+${theirs}`, `-${base}`, `+${mine}`]);
    assert.equal(await client.get("/a"), theirs);
    await button(page, choice).click();
  }
  await conflict("theirs 1", "mine 1", "Take theirs");
  await showsValue(page, "theirs 1");

  await conflict("theirs 2", "mine 2", "Save mine");
  await shows(page, "Save /a?");
  assert.deepEqual(await changedLines(dialog(page)), ["-theirs 2", "+mine 2"]);
  await save(page);
  assert.equal(await client.get("/a"), "mine 2");

  await conflict("theirs 3", "mine 3", "Merge by hand");
  await shows(page, "The other client has made this change");
  await editor(page).fill("both");
  await button(page, "Review and save").click();
  await save(page);
  assert.equal(await client.get("/a"), "both");
});

test("a draft of a znode that was deleted meanwhile is not lost", async (t) => {
  const { client, page } = await start(t, { "/p/a": "base" }, "#/tree/p/a");
  await edit(page, "mine");
  await client.delete("/p");
  await shows(page, "Another client has deleted this znode");
  await button(page, "Review and save").click();
  await button(dialog(page), "Save").click();
  await shows(dialog(page), "The znode does not exist");
  await save(page);
  assert.equal(await client.get("/p/a"), "mine");
});

test("compressed, binary and large values", async (t) => {
  const large = "0123456789\n".repeat(90_000);
  const { client, page } = await start(
    t,
    { "/gzip": gzipSync("on"), "/hex": Buffer.of(0, 255), "/large": large },
    "#/tree/gzip",
  );
  await showsValue(page, "on");
  await edit(page, "off");
  await button(page, "Review and save").click();
  await save(page);
  assert.equal(gunzipSync(await client.bytes("/gzip")).toString(), "off");

  await row(page, "hex").click();
  await shows(page, "000000 00 ff");
  await edit(page, "00 fg");
  await button(page, "Review and save").click();
  await shows(page, "is not a hex digit");
  await editor(page).fill("00 fe 01");
  await button(page, "Review and save").click();
  await save(page);
  assert.deepEqual(await client.bytes("/hex"), Buffer.of(0, 254, 1));

  await row(page, "large").click();
  await showsValue(page, large.slice(0, 64 * 1024));
  assert.equal(await button(page, "Edit").count(), 0);
  const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Download").click()]);
  assert.equal(readFileSync(await download.path(), "utf8"), large);
  async function upload(text) {
    const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, "Upload").click()]);
    await chooser.setFiles({ name: "value", mimeType: "text/plain", buffer: Buffer.from(text) });
    return changedLines(dialog(page));
  }
  await upload(large + large);
  await button(dialog(page), "Save").click();
  await dialog(page).getByRole("alert").waitFor();
  await button(dialog(page), "Cancel").click();
  assert.deepEqual(await upload(`${large}end`), ["-", "+end"]);
  await save(page);
  assert.equal(await client.get("/large"), `${large}end`);
});

test("the history restores an old value, also of a deleted znode", async (t) => {
  const { client, page } = await start(t, { "/a": "v0" }, "#/tree/a?tab=history");
  for (let version = 1; version <= 25; version++) await client.put({ "/a": `v${version}` });
  await shows(page.locator(".transaction"), "Version 25");
  // The history can be ahead of the value, which the dialog compares with.
  await page.reload();
  await button(page, "Show older changes").click();
  await button(page, "Restore version 1").click();
  assert.deepEqual(await changedLines(dialog(page)), ["-v25", "+v1"]);
  await save(page);
  assert.equal(await client.get("/a"), "v1");
  await client.delete("/a");
  await shows(page.locator(".transaction"), "deleted");
  await button(page, "Restore version 26").click();
  await save(page);
  assert.equal(await client.get("/a"), "v1");
});

test("an ACL is changed after a warning, and then decides which buttons exist", async (t) => {
  const { client, page } = await start(t, { "/a": "x", "/hidden": "y" }, "#/tree/a?tab=acl");
  await button(page, "Edit").click();
  await page.getByLabel("Write").uncheck();
  await page.getByLabel("Change the ACL").uncheck();
  await shows(page, "No caller gets the permission to change this ACL again");
  await button(page, "Add an entry").click();
  await page.getByLabel("Scheme").last().selectOption("ip");
  await page.getByLabel("Id", { exact: true }).last().fill("10.0.0.0/8");
  assert.deepEqual(await changedLines(dialog(page)), ["-world:anyone:cdrwa", "+world:anyone:cdr", "+ip:10.0.0.0/8:r"]);
  await save(page);
  assert.deepEqual(
    (await client.send("GET", "acls/a")).acl.map(({ perms }) => perms),
    ["cdr", "r"],
  );
  await isGone(button(page, "Edit"));
  await link(page, "Value").click();
  await showsValue(page, "x");
  assert.equal(await button(page, /Edit|Upload/).count(), 0);

  await row(page, "hidden").click();
  await showsValue(page, "y");
  await client.send("PUT", "acls/hidden", { acl: [{ scheme: "ip", id: "10.0.0.1", perms: "cdrwa" }] });
  await shows(page, "You may not read this znode");
});

test("a quota is the same as that of the command line", async (t) => {
  const { server, client, page } = await start(t, { "/a/b": "12345" }, "#/tree/a?tab=quota");
  const cli = (...args) => quorate([...args, "--server", server.grpc, "--output", "json"]);
  await button(page, "Set a quota").click();
  await page.getByLabel("Hard limit of znodes").fill("2");
  await page.getByLabel("Soft limit of bytes").fill("100");
  await save(page);
  const { znodes, bytes } = JSON.parse(cli("listquota", "/a"));
  assert.deepEqual([znodes.hard, znodes.soft, bytes.soft, bytes.hard], [2, null, 100, null]);
  cli("setquota", "-N", "7", "/a");
  await shows(page, "2 of 7");
  await button(page, "Edit").click();
  await page.getByLabel("Hard limit of znodes").clear();
  await page.getByLabel("Soft limit of bytes").clear();
  await save(page);
  assert.deepEqual(Object.keys(await client.tree("/zookeeper/quota")), ["/zookeeper/quota"]);
});
