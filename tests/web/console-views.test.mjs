// Each view of the console, in light, dark and narrow: axe finds no violation, and nothing is wider than the screen.
// axe is slow, so it checks the dark and the narrow look only with a QUORATE_TEST_SCALE above 1.
// With QUORATE_SCREENSHOTS=DIRECTORY, a picture of each is saved there.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";

import axe from "axe-core";

import { button, Client, dialog, link, openConsole, ownIssuer, row, shows, signIn } from "./harness/console.mjs";
import { Ensemble, Server, startQuorate, until } from "./harness/processes.mjs";

const LOOKS = [
  { name: "dark", colorScheme: "dark", width: 1280, runOnly: ["color-contrast", "link-in-text-block"] },
  { name: "narrow", colorScheme: "light", width: 360 },
  { name: "light", colorScheme: "light", width: 1280 },
];

/** Waits for a text, checks the view, and closes its dialog. */
async function check(page, name, text) {
  await shows(page, text);
  if (await page.evaluate(() => !globalThis.axe)) await page.evaluate(axe.source);
  for (const { name: look, colorScheme, width, runOnly } of LOOKS) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 760 });
    await page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))));
    const options = { runOnly, preload: false, resultTypes: ["violations"] };
    const runsAxe = look === "light" || process.env.QUORATE_TEST_SCALE > 1;
    const violations = runsAxe ? (await page.evaluate((given) => globalThis.axe.run(given), options)).violations : [];
    const found = violations.flatMap(({ id, nodes }) =>
      nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`),
    );
    const tooWide = await page.locator("html, main, .details, dialog .body").evaluateAll((all) => {
      return all
        .filter((one) => one.scrollWidth > one.clientWidth)
        .map((one) => `too wide: ${one.className || one.tagName}`);
    });
    const directory = process.env.QUORATE_SCREENSHOTS;
    if (directory) await page.screenshot({ path: join(directory, `${name}-${look}.png`) });
    assert.deepEqual([...found, ...tooWide], [], `${name}, ${look}`);
  }
}

async function checkDialog(page, opener, name, text) {
  await opener.click();
  await shows(dialog(page), text);
  await check(page, name, text);
  await page.keyboard.press("Escape");
}

const settings = (size, flags) => {
  const database = { host: "orders.db.internal", port: 5432, pool_size: size, read_replicas: true };
  return JSON.stringify({ database, timeout_ms: 2500, features: flags, fallback: null }, null, 2);
};

async function fill(client) {
  await client.put({
    "/greeting": "hello",
    "/jobs": "",
    "/config/checkout/settings": settings(16, ["gift-cards"]),
    "/config/checkout/routes":
      "# Order matters.\nroutes:\n  - path: /cart\n    weight: 90\n  - path: '/pay'\n    canary: true\n",
    "/config/checkout/rates": gzipSync('{"EUR":1.08,"GBP":1.27}'),
    "/config/search/settings": '{"index":"products-v7","database":"search.db.internal"}',
    "/config/search/model": Buffer.from(Array.from({ length: 200 }, (_, at) => (at * 37) % 256)),
  });
  await client.put({ "/config/checkout/settings": settings(24, ["gift-cards"]) });
  await client.put({ "/config/checkout/settings": settings(24, ["gift-cards", "one-click"]) });
  await client.multi(Array.from({ length: 1240 }, () => ({ op: "create", path: "/jobs/job-", mode: "sequential" })));
}

test("views of the tree", async (t) => {
  const server = await Server.start(t, { args: ["--record-authors"] });
  const client = new Client(server.http);
  const page = await openConsole(t, server.http);
  await check(page, "tree-empty", "Live");
  await fill(client);
  await client.openSession({ "/locks/deploy/lock-": "build-3 pid 4711", "/services/api/10.0.3.17:8080": "" });
  await row(page, "greeting").click();
  await button(page, "Favourite").click();
  await page.goto(`${server.http}/console/#/tree/config/checkout/routes`);
  await check(page, "yaml", "Order matters");
  await row(page, "settings").click();
  await button(page, "Favourite").click();
  await check(page, "value", "one-click");
  await button(page, "Edit").click();
  await page.getByRole("textbox", { name: "Value" }).fill(settings(32, ["gift-cards", "one-click"]));
  await client.put({ "/config/checkout/settings": settings(24, ["one-click"]) });
  await check(page, "editor", "Another client has changed");
  await button(page, "Review and save").click();
  await check(page, "review", "Save /config/checkout/settings?");
  await button(page, "Save").click();
  await check(page, "conflict", "Nothing was saved");
  await button(page, "Take theirs").click();
  await link(page, "History").click();
  await check(page, "history", "Restore version 1");
  await checkDialog(page, button(page, "Undo this change").nth(0), "undo", "1 to change");
  await link(page, "Stat").click();
  await check(page, "stat", "The txn that wrote it");
  await link(page, "ACL").click();
  await check(page, "acl", "world:anyone");
  await checkDialog(page, button(page, "Edit"), "acl-form", "Add an entry");
  await page.goto(`${server.http}/console/#/tree/jobs?tab=quota`);
  await button(page, "Set a quota").click();
  await page.getByLabel("Hard limit of znodes").fill("2000");
  await check(page, "quota-form", "Hard limit of znodes: 2000");
  await button(page, "Save").click();
  await check(page, "quota", "1,241 of 2,000");
  await checkDialog(page, button(page, "Delete"), "delete", "Delete 1,241 znodes");
  await checkDialog(page, button(page, "Move"), "move", "New path");
  await button(page, "New child").click();
  await page.getByLabel(/^Name/).fill("job-0000000001");
  await button(page, "Create").click();
  await check(page, "create-error", "exists");
  await page.keyboard.press("Escape");
  await button(page, "Import").click();
  const znodes = [
    ["/config/search", null],
    ["/config/search/settings", '{"index":"products-v8"}'],
    ["/config/search/synonyms", "tv, television"],
  ];
  const file = { quorate_export: 1, path: "/config/search", znodes: znodes.map(([path, data]) => ({ path, data })) };
  await page
    .getByLabel(/^File/)
    .setInputFiles({ name: "search.json", mimeType: "application/json", buffer: Buffer.from(JSON.stringify(file)) });
  await page.getByLabel("Delete znodes there").check();
  await check(page, "import", "Import to");
  await button(page, "Preview").click();
  await checkDialog(page, dialog(page).getByText("/config/search/settings"), "import-preview", "products-v8");
  await page.goto(`${server.http}/console/#/tree/config/search/model`);
  await row(page, "model").click({ modifiers: ["Control"] });
  await check(page, "hex-marked", "1 marked");
  await button(page, "Clear the marks").click();
  await page.goto(`${server.http}/console/#/tree/locks/deploy?search=db.internal`);
  await shows(page, "2 matches");
  await check(page, "search-lock", "Holder");
  await page.goto(`${server.http}/console/#/tree/gone?search=nothing`);
  await check(page, "missing", "This znode does not exist");
  await checkDialog(page, button(page, "Keyboard shortcuts"), "shortcuts", "Mark a znode");
  await page.goto(`${server.http}/console/#/tree/greeting`);
  await shows(page, "hello");
  await server.kill();
  await check(page, "outage", "The server does not answer");
});

test("views of children, space and access", async (t) => {
  const { args, mint } = ownIssuer(t, 'anonymous = ["znode:read", "znode:write"]');
  const server = await Server.start(t, { args });
  const token = mint("alice", "znode:read,znode:write");
  const client = new Client(server.http, token);
  await fill(client);
  const provider = encodeURIComponent(
    "dubbo://10.0.3.17:20880/com.shop.CartService?application=cart&methods=add,list&side=provider",
  );
  await client.put({
    "/billing/db-password": "secret",
    "/billing/keys/signing": "",
    [`/dubbo/${provider}`]: "10.0.3.17",
  });
  await client.put({ "/config/search/index/a": "x".repeat(30_000), "/config/search/index/b": "x".repeat(30_000) });
  await client.send("PUT", "acls/billing", { acl: [{ scheme: "auth", perms: "cdrwa" }] });
  const page = await openConsole(t, server.http, "#/tree/config/search");
  const visit = (address) => page.goto(`${server.http}/console/#/tree${address}`);
  await check(page, "children", "products-v7");
  const measured = Promise.withResolvers();
  await page.route("**/v1/sizes/**", (route) => measured.promise.then(() => route.continue()));
  await visit("?tab=space");
  await check(page, "measuring", "Measuring the subtree");
  measured.resolve();
  await check(page, "space", "Memory is an estimate");
  await visit(`/dubbo/${encodeURIComponent(provider)}`);
  await check(page, "encoded-name", "Stored as");
  await visit("/billing");
  await checkDialog(page, button(page, "Enter a password"), "password", "never stored");
  await link(page, "Sign in").click();
  await signIn(page, token);
  await button(page, "New child").click();
  await page.getByLabel(/^Name/).fill("api-key");
  await page.getByLabel("Access").selectOption("open");
  await check(page, "create-open", "read and change /billing/api-key");
  await page.keyboard.press("Escape");
  await link(page, "ACL").click();
  await check(page, "acl-private", "get this one unless their creator names another");
  await button(page, "Protect it for me").click();
  await check(page, "acl-protect", "The ACL changes in 3 of 3");
  await button(page, "Save").click();
  await shows(page, "Protected /billing");
  await visit("/billing/keys?tab=acl");
  await check(page, "acl-inside", "inside the protected subtree");
});

test("views of an ensemble", async (t) => {
  const ensemble = await Ensemble.start(t);
  const [first, ...others] = ensemble.servers;
  const base = `http://${first.http}`;
  await until("the ensemble serves", async () => (await fetch(`${base}/readyz`)).ok);
  const client = new Client(base);
  const page = await openConsole(t, base, "#/sessions");
  await check(page, "sessions-empty", "No open sessions");
  await link(page, "Watch").click();
  await shows(page, "Live");
  await check(page, "watch-empty", "Waiting for changes");
  for (const [at, holder] of ["build-3 pid 4711", "build-7 pid 912"].entries()) {
    startQuorate(t, [
      "lock",
      "/locks/deploy",
      "--data",
      holder,
      "--server",
      others[at].grpc,
      "--session-timeout",
      "30s",
    ]);
    await shows(page, holder);
  }
  await client.openSession({ "/leaders/billing/latch-": "billing-1", "/services/api/10.0.3.17:8080": "" });
  await client.put({ "/config/checkout/settings": '{"pool_size":24}', "/tmp": "x" });
  await client.delete("/tmp");
  await check(page, "watch", "deleted");
  await link(page, "Locks and sessions").click();
  await check(page, "sessions", "Waiting #1");
  await checkDialog(page, button(page, /^End session/).nth(1), "end-session", "This deletes");
  await link(page, "Tenants").click();
  await check(page, "tenants-without-auth", "Tenants need an auth file");
  await link(page, "Load").click();
  await check(page, "load", "Mostly at");
  await link(page, "Cluster").click();
  await check(page, "cluster", "Reads per second");
  for (const { pid } of others) process.kill(pid, "SIGKILL");
  await check(page, "cluster-down", "Server 2 is not connected");
});

test("views with tokens", async (t) => {
  const { args, mint } = ownIssuer(t);
  const server = await Server.start(t, { args });
  const token = mint("olga", "super");
  const page = await openConsole(t, server.http, "#/tenants");
  await check(page, "sign-in", "Sign in to Quorate");
  await signIn(page, `${token}x`);
  await page.getByRole("alert").waitFor();
  await check(page, "sign-in-error", "Sign in to Quorate");
  await signIn(page, token);
  await check(page, "tenants-empty", "No tenants yet");
  const operator = new Client(server.http, token);
  for (const name of ["billing", "search", "shop"])
    await operator.send("POST", "tenants", { name, limits: { znodes: 2000 } });
  await operator.send("PUT", "tenants/search", { suspended: true });
  await fill(new Client(server.http, token, { "Quorate-Tenant": "shop" }));
  await check(page, "tenants", "1,251 of 2,000");
  await checkDialog(page, button(page, "Limits shop"), "tenant-limits", "Requests per second");
  await link(page, "shop").click();
  await checkDialog(page, button(page, "local/olga"), "account", "Token expires");
});
