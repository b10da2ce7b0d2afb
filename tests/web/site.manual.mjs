// The manual's site in a browser. `packaging/site/build` has built it into the directory QUORATE_SITE.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

import { launch } from "./harness/browser.mjs";

const SITE = process.env.QUORATE_SITE;

async function open(t, viewport) {
  const page = await (await launch(t)).newPage({ viewport });
  page.setDefaultTimeout(120_000);
  await page.goto(pathToFileURL(join(SITE, "index.html")).href);
  return page;
}

test("the navigation leads to the manual, the libraries and the Rust reference", async (t) => {
  const page = await open(t, { width: 1400, height: 900 });
  for (const [link, heading] of [
    ["Memory", "Memory"],
    ["Python", /Python/],
    ["Rust reference", /Crate quorate_client/],
  ]) {
    await page.locator(".sidebar").getByRole("link", { name: link, exact: true }).click();
    await page.getByRole("heading", { level: 1, name: heading }).waitFor();
  }
});

test("the search finds a section", async (t) => {
  const page = await open(t, { width: 1400, height: 900 });
  await page.getByRole("button", { name: /search/i }).click();
  await page.getByRole("searchbox").pressSequentially("fencing tokens");
  await page.getByRole("link", { name: /Distributed locks and leader election » Fencing tokens/ }).click();
  await page.waitForURL(/using\/locks\.html.*#fencing-tokens$/);
});

test("the search finds a section by a synonym, which the page does not show", async (t) => {
  const page = await open(t, { width: 1400, height: 900 });
  await page.getByRole("button", { name: /search/i }).click();
  await page.getByRole("searchbox").pressSequentially("dead member");
  await page.getByRole("link", { name: /Lost disks » Replace one disk/ }).click();
  await page.waitForURL(/operating\/lost-disks\.html.*#replace-one-disk$/);
  assert.equal((await page.locator("#replace-one-disk").innerText()).trim(), "Replace one disk");
});

test("the search finds settings, metrics and alerts by their names", async (t) => {
  const page = await open(t, { width: 1400, height: 900 });
  await page.getByRole("button", { name: /search/i }).click();
  for (const [name, title] of [
    ["sync_limit_ms", /Configuration »/],
    ["quorate_disk_sync_seconds", /Metrics »/],
    ["QuorateNoLeader", /Alerts » QuorateNoLeader/],
  ]) {
    await page.getByRole("searchbox").clear();
    await page.getByRole("searchbox").pressSequentially(name);
    await page.getByRole("link", { name: title }).first().waitFor();
  }
});

test("no page of the manual is wider than a phone", async (t) => {
  const page = await open(t, { width: 360, height: 740 });
  const isPage = (file) => file.endsWith(".html") && !file.startsWith("rust/") && file !== "toc.html";
  const files = readdirSync(SITE, { recursive: true }).filter(isPage);
  assert.ok(files.includes("using/concepts.html"));

  const tooWide = [];
  for (const file of files) {
    await page.goto(pathToFileURL(join(SITE, file)).href);
    if (await page.locator("main").evaluate((main) => main.scrollWidth > main.clientWidth)) {
      tooWide.push(file);
    }
  }
  assert.deepEqual(tooWide, []);
});
