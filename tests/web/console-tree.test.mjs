// The console's tree: finding znodes, and following their changes.

import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { test } from "node:test";

import {
  button,
  Client,
  dialog,
  isGone,
  link,
  openConsole,
  proxyBelow,
  row,
  shows,
  showsValue,
} from "./harness/console.mjs";
import { Server, strictlyAtMost, until } from "./harness/processes.mjs";

test("a first visitor needs one click for a value, and two for its history", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.put({ "/greeting": "hello" });
  const base = await proxyBelow(t, "/tools/quorate", server.http);
  const page = await openConsole(t, base);
  await page.goto(`${base}/`);
  await row(page, "greeting").click();
  await showsValue(page, "hello");
  await link(page, "History").click();
  await shows(page, "created");
  assert.equal(page.url(), `${base}/console/#/tree/greeting?tab=history`);
  await button(page, "Favourite").click();
  await page.reload();
  await shows(page, "created");
  await link(page, "Tree").click();
  await page.getByRole("navigation", { name: "Favourites" }).getByRole("link", { name: "greeting" }).click();
  await showsValue(page, "hello");
});

test("the changes of a deleted subtree are grouped by transaction", async (t) => {
  const server = await Server.start(t, { args: ["--record-authors=false"] });
  const client = new Client(server.http);
  await client.put({ "/app/color": "green", "/apple": "" });
  for (let shade = 0; shade < 20; shade++) await client.put({ "/app/color": `blue ${Math.min(shade, 18)}` });
  await client.multi(Array.from({ length: 1500 }, (_, at) => ({ op: "create", path: `/app/n${at}`, data: "" })));
  const page = await openConsole(t, server.http, "#/tree/app");
  await link(page, "History").click();
  const txns = page.locator(".transaction");
  await shows(txns.first(), /^zxid 0x\w+: 1,500 created$/);
  await shows(txns.nth(1), "version only");
  await shows(txns.nth(2), "blue 17");
  await client.delete("/app");
  await button(page, "Refresh").click();
  await shows(txns.first(), /: 1,502 deleted$/);

  await page.reload();
  await shows(txns.first(), /^2\d{3}-\d\d-\d\d /);
  await shows(page, /history of this server begins after .*zxid 0x.*Some authors are missing/);
  await button(txns.first(), "Show more of this transaction").click();
  await txns.first().getByRole("listitem").nth(204).waitFor();
  await button(page, "Show older changes").click();
  await shows(txns.last(), /: 2 created$/);
  assert.equal(await txns.count(), 23);
  await link(txns.last(), "/app/color").click();
  await shows(page, "Version 20");
});

test("the tree follows changes, also across a killed server and in a tab that was hidden", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.put({ "/app/a": "1", "/app/b": "" });
  const page = await openConsole(t, server.http, "#/tree/app/a");
  await shows(page, "Live");
  await client.put({ "/app/a": "2", "/app/c": "" });
  await client.delete("/app/b");
  await Promise.all([showsValue(page, "2"), row(page, "c").waitFor(), isGone(row(page, "b"))]);

  await server.kill();
  await Promise.all([shows(page, "Reconnecting"), shows(page, "The server does not answer")]);
  await server.restart();
  await until("the server serves", async () => (await fetch(`${server.http}/readyz`)).ok);
  await client.put({ "/app/a": "3", "/app/d": "" });
  await Promise.all([showsValue(page, "3"), row(page, "d").waitFor(), shows(page, "Live")]);
  await isGone(page.getByText("The server does not answer"));

  const setHidden = (value) =>
    page.evaluate((value) => {
      Object.defineProperty(document, "hidden", { value, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, value);
  await setHidden(true);
  await until("the hidden tab has no watch", async () => (await client.send("GET", "cluster")).watches === 0);
  await client.delete("/app/c");
  await setHidden(false);
  await isGone(row(page, "c"));
});

test("the tree is right after more changes than the server keeps, and with more open znodes than a stream has", async (t) => {
  const server = await Server.start(t, { args: ["--history-bytes", "1MiB"] });
  const client = new Client(server.http);
  const deep = "/d".repeat(40);
  await client.put({ [deep]: "bottom" });
  const page = await openConsole(t, server.http, `#/tree${deep}`, { viewport: { width: 1280, height: 1500 } });
  await until("all ancestors are open", async () => (await row(page, "d").count()) === 40);
  await client.put({ "/d/top": "", [`${deep}2`]: "" });
  await Promise.all([row(page, "top").waitFor(), row(page, "d2").waitFor()]);

  const release = Promise.withResolvers();
  await page.route("**/v1/watch*", (route) => release.promise.then(() => route.continue()).catch(() => {}));
  await page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));
  await client.delete(`${deep}2`);
  for (let round = 0; round < 8; round++) await client.put({ "/large": Buffer.alloc(900_000, round) });
  release.resolve();
  await isGone(row(page, "d2"));
});

test("strict: 100,000 children appear at once, and scroll without long tasks", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.put({ "/many": "" });
  const create = { op: "create", path: "/many/n-", mode: "sequential" };
  for (let step = 0; step < 25; step++) await client.multi(Array(4000).fill(create), { Prefer: "return=minimal" });
  const page = await openConsole(t, server.http);
  const firstRowsMs = await row(page, "many").evaluate(async (element) => {
    const start = performance.now();
    element.click();
    while (!document.querySelector('[aria-label="n-0000000000"]')) await new Promise(requestAnimationFrame);
    return performance.now() - start;
  });
  await page.locator('[aria-setsize="100000"]').first().waitFor();

  // Other tests share the machine, so the processor time of the page is measured.
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  const busyMs = async () =>
    1000 * (await session.send("Performance.getMetrics")).metrics.find(({ name }) => name === "TaskDuration").value;
  const tree = page.getByRole("tree");
  const steps = [];
  for (let step = 1; step <= 30; step++) {
    const before = await busyMs();
    await tree.evaluate(async (element, step) => {
      element.scrollTop = (element.scrollHeight * step) / 30;
      await new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)));
    }, step);
    steps.push((await busyMs()) - before);
  }
  const report = `console, 100,000 children: first rows after ${Math.round(firstRowsMs)} ms, longest step of scrolling ${Math.round(Math.max(...steps))} ms`;
  t.diagnostic(report);
  if (process.env.QUORATE_TEST_REPORT) appendFileSync(process.env.QUORATE_TEST_REPORT, `${report}\n`);
  strictlyAtMost(t, "the median step of scrolling", steps.toSorted((a, b) => a - b)[15], 100);
  assert.ok((await page.getByRole("treeitem").count()) < 70);
  await shows(page, "1 to 25 of 100,000");
  assert.equal(await row(page, "n-0000099999").getAttribute("aria-posinset"), "100000");
  await client.multi([create]);
  await row(page, "n-0000100000").waitFor();
});

test("a search finds names and values, and opens them in the tree", async (t) => {
  const server = await Server.start(t);
  await new Client(server.http).put({ "/a/x/settings": "host=DB-7.example", "/b/db-7": "", "/b/other": "db-8" });
  const page = await openConsole(t, server.http);
  const field = page.getByRole("searchbox");
  await field.fill("db-7");
  await shows(page, "2 matches");
  assert.deepEqual(await page.locator(".results mark").allTextContents(), ["DB-7", "db-7"]);
  await link(page, /settings/).click();
  await showsValue(page, "host=DB-7.example");
  await button(page, "Only in settings").click();
  await shows(page, "1 match in /a/x/settings");
  await field.press("Escape");
  await page.getByRole("treeitem", { name: "settings", selected: true }).waitFor();
  await field.fill("/b/other");
  await field.press("Enter");
  await showsValue(page, "db-8");
  await field.fill("nowhere");
  await shows(page, "Nothing found");
});

test("names that are URL-encoded are shown and found as text", async (t) => {
  const server = await Server.start(t);
  const url = "dubbo://10.0.0.7:20880/shop.Cart?methods=add,list";
  const name = encodeURIComponent(url);
  await new Client(server.http).put({ [`/providers/${name}`]: "7:20880/shop", "/plain": "7:20880/shop" });
  const page = await openConsole(t, server.http, "#/tree/providers");
  await link(page.getByRole("table"), url).waitFor();
  await page.getByRole("searchbox").fill("7:20880/shop");
  await shows(page, "2 matches");
  await page.getByRole("searchbox").fill("Cart?methods=add");
  await shows(page, "1 match");
  assert.deepEqual(await page.locator(".results mark").allTextContents(), ["Cart?methods=add"]);
  await page.getByRole("searchbox").press("Enter");
  await page.getByRole("heading", { name: url }).waitFor();
  await page.getByText(name).click();
  assert.equal(await page.evaluate(() => String(getSelection())), name);
  await page.getByRole("searchbox").press("Escape");
  await row(page, url).waitFor();
});

test("a parent shows its children with their values, page by page", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.put({ "/p/a": "one\ntwo", "/p/b/x": "", "/p/c": Buffer.of(0), "/p/d": "x".repeat(20_480), "/p/e": "s" });
  await client.send("PUT", "acls/p/e", { acl: [{ scheme: "ip", id: "10.0.0.1", perms: "r" }] });
  await client.multi(Array.from({ length: 21 }, (_, at) => ({ op: "create", path: `/p/n-${at + 10}` })));
  const page = await openConsole(t, server.http, "#/tree/p");
  const table = page.getByRole("table", { name: "Children" });
  await shows(page, "1 to 25 of 26");
  const rows = await table.locator("tbody tr").evaluateAll((all) => {
    return all.map(({ cells }) => [...cells].map((cell) => cell.textContent).join("|"));
  });
  assert.deepEqual(
    rows.slice(0, 5).map((text) => text.replace(/just now|\d+ s ago/, "time")),
    [
      "a|one two|7 bytes||time",
      "b|||1|time",
      "c|binary|1 byte||time",
      "d|large|20 KiB||time",
      "e|You may not read it|||",
    ],
  );
  await button(page, "Next").click();
  await shows(page, "26 to 26 of 26");
  await client.put({ "/p/a": "changed" });
  await client.delete("/p/n-30");
  await shows(table, "changed");
  await link(table, "a").click();
  await showsValue(page, "changed");
});

test("two clicks lead from the first page to the biggest subtree, which is measured only on request", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  const large = "x".repeat(512 * 1024);
  await client.put({
    "/a": "small",
    "/z/logs/1": large,
    "/z/logs/2": large,
    "/z/logs/3": large,
    "/z/rest": "",
    "/hidden": "",
  });
  await client.send("PUT", "acls/hidden", { acl: [{ scheme: "ip", id: "10.0.0.1", perms: "r" }] });
  const page = await openConsole(t, server.http);
  let walks = 0;
  page.on("request", (request) => (walks += Number(request.url().includes("/v1/sizes"))));
  await link(page, "Find the biggest subtrees").click();
  const first = page.getByRole("table", { name: "Biggest subtrees" }).locator("tbody tr").first();
  assert.match(await first.textContent(), /^zmostly in z\/logs100 %1.5 MiB61.5 MiB$/);
  await shows(page, "This leaves out 1 znode that you may not read");
  await link(page, "z/logs").click();
  await shows(first, "33 %");
  await client.put({ "/z/logs/4": large + large.slice(1000) });
  await shows(page, "4 children");
  assert.equal(walks, 2);
  await button(page, "Measure again").click();
  await link(first, "4").click();
  await page.getByRole("group", { name: "Value" }).waitFor();
});

test("a long measurement shows that it works, and is not taken for an outage", async (t) => {
  const server = await Server.start(t);
  const page = await openConsole(t, server.http);
  await page.clock.install();
  await link(page, "Space").waitFor();
  const asked = Promise.withResolvers();
  await page.route("**/v1/sizes/**", asked.resolve);
  await link(page, "Space").click();
  const route = await asked.promise;
  await page.clock.fastForward(60_000);
  await shows(page, /^Measuring the subtree…6\d s$/);
  await route.continue();
  await link(page.getByRole("table", { name: "Biggest subtrees" }), "zookeeper").waitFor();
});

test("markup in names and values is shown as text", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  const markup = "<img src=x onerror=alert(1)>";
  const name = `${markup} #?%2F&"'`;
  const page = await openConsole(t, server.http, "#/watch");
  const showsMarkup = async (place) => {
    await shows(place, markup);
    assert.equal(await page.locator("img").count(), 1, "only the logo");
  };
  await shows(page, "Live");
  await client.put({ [`/${name}`]: markup });
  await client.openSession({ [`/${name}/${markup}lock-`]: markup });
  await showsMarkup(page);
  await link(page, "Locks and sessions").click();
  await showsMarkup(page.getByRole("table", { name: /^Lock/ }));
  await link(page, "Tree").click();
  // The screen before has a search box, too.
  const search = page.getByRole("searchbox", { name: "Search names and values" });
  await search.fill("onerror");
  await showsMarkup(page.locator(".results"));
  await search.press("Enter");
  await showsValue(page, markup);
  assert.equal(await page.title(), `/${name} · Quorate`);
  const [download] = await Promise.all([page.waitForEvent("download"), button(page, "Download").click()]);
  assert.match(download.suggestedFilename(), /^[\w.-]+$/);
  await link(page, "History").click();
  await showsMarkup(page.locator(".diff"));
  await button(page, "Delete").click();
  await showsMarkup(dialog(page));
  await page.goto(`${server.http}/console/#/tree/a/../../sessions`);
  await page.getByRole("alert").waitFor();
});

test("the keyboard alone finds, edits, restores, creates, marks and deletes znodes, and ends a session", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.put({ "/app/color": "blue", "/app/size": "1" });
  await client.openSession({ "/locks/a/lock-": "host-7" });
  const page = await openConsole(t, server.http);
  const press = async (...keys) => {
    for (const key of keys) await page.keyboard.press(key);
  };
  /** Presses Tab until the element has a visible focus. */
  async function tabTo(locator) {
    await locator.waitFor();
    for (let stops = 0; !(await locator.evaluate((element) => element.matches(":focus-visible"))); stops++) {
      assert.ok(stops < 60, `Tab does not reach ${locator}`);
      await press("Tab");
    }
  }
  const choose = async (locator) => (await tabTo(locator), press("Enter"));
  const confirm = async () => (await dialog(page).waitFor(), await press("Enter"), isGone(dialog(page)));

  await row(page, "app").waitFor();
  await tabTo(page.getByRole("tree"));
  await press("a", "ArrowRight");
  await row(page, "color").waitFor();
  // A busy browser reports the last change of the address only after the next key.
  await page.waitForURL(/app/);
  await page.evaluate(`addEventListener("keydown", () => dispatchEvent(new Event("hashchange")), { once: true })`);
  await press("ArrowDown");
  await showsValue(page, "blue");
  await press("F2");
  await page.getByRole("textbox", { name: "Value" }).waitFor();
  await press("Control+a", "r", "e", "d", "Control+Enter");
  await confirm();
  await showsValue(page, "red");
  await choose(link(page, "History"));
  await choose(button(page, "Restore version 0"));
  await confirm();
  assert.equal(await client.get("/app/color"), "blue");

  await choose(button(page, "New child"));
  await dialog(page).waitFor();
  await press("x");
  await confirm();
  await page.getByRole("treeitem", { name: "x", selected: true }).waitFor();
  await press("/", "ArrowDown", "Space", "ArrowDown", "Space");
  await choose(button(page, "Delete marked"));
  await choose(button(page, "Delete 2 znodes"));
  await isGone(dialog(page));
  assert.deepEqual(await client.tree("/app"), { "/app": null, "/app/color": "blue" });

  await choose(link(page, "Locks and sessions"));
  await choose(button(page, /^End session 0x/).first());
  await choose(button(page, "End session"));
  await shows(page, "No open sessions");
});
