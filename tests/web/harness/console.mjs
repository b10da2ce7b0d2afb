// The console in a real browser, and another client of the same server. Each page fails its test if a script throws, if
// it violates its policy, or if it sends a request to another origin.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { dirname, join } from "node:path";
import { after } from "node:test";

import { launch } from "./browser.mjs";
import { directory, quorate, TIME_LIMIT_MS, until } from "./processes.mjs";

// All tests of a file share one browser.
const cleanups = [];
let browser;
after(() => Promise.all(cleanups.map((cleanup) => cleanup())));

/** Opens the console of the gateway at `base` in a new profile. `origins` are those of providers. */
export async function openConsole(t, base, address = "", { origins = [], ...options } = {}) {
  browser ??= launch({ after: (cleanup) => cleanups.push(cleanup) });
  const context = await (await browser).newContext({ viewport: { width: 1280, height: 800 }, ...options });
  const faults = [];
  context.setDefaultTimeout(TIME_LIMIT_MS);
  context.on("weberror", (error) => faults.push(error.error().stack));
  context.on(
    "console",
    (message) => /Content.Security.Policy|Trusted/i.test(message.text()) && faults.push(message.text()),
  );
  context.on("request", (sent) => {
    if (![new URL(base).origin, ...origins].includes(new URL(sent.url()).origin))
      faults.push(`request to ${sent.url()}`);
  });
  t.after(async () => {
    if (t.passed === false) console.error(await context.pages()[0]?.locator("body").ariaSnapshot());
    await context.close();
  });
  // A failed hook would keep later ones from ending their processes, so the file's last hook reports.
  cleanups.push(() => assert.deepEqual(faults, [], t.name));
  const page = await context.newPage();
  await page.goto(`${base}/console/${address}`);
  return page;
}

export const button = (page, name) => page.getByRole("button", { name, exact: typeof name === "string" });
export const link = (page, name) => page.getByRole("link", { name, exact: typeof name === "string" });
export const row = (page, name) => page.getByRole("treeitem", { name, exact: true });
export const dialog = (page) => page.getByRole("dialog");
export const health = (page) => page.getByRole("status", { name: "Health" });

/** Waits until the page, or a part of it, shows the text. */
export const shows = (place, text) => place.getByText(text).first().waitFor();

/** Waits until the element is gone. */
export const isGone = (locator) => locator.waitFor({ state: "detached" });

/** Waits until the selected znode has this value. */
export function showsValue(page, text) {
  return until(
    `the value is ${text}`,
    async () => (await page.getByRole("group", { name: "Value" }).textContent()) === text,
  );
}

/** The removed and the added lines of the differences in a part of the page. */
export async function changedLines(place) {
  await place.locator(".diff").first().waitFor();
  return place
    .locator("del, ins")
    .evaluateAll((lines) => lines.map((line) => (line.tagName === "DEL" ? "-" : "+") + line.textContent));
}

/** Another client, which uses the HTTP API. */
export class Client {
  constructor(base, token, headers = {}) {
    this.base = base;
    this.headers = { ...headers, ...(token && { Authorization: `Bearer ${token}` }) };
  }

  async send(method, resource, json, headers = {}) {
    const all = { ...this.headers, "Content-Type": "application/json", ...headers };
    const response = await fetch(`${this.base}/v1/${resource}`, { method, headers: all, body: JSON.stringify(json) });
    const text = await response.text();
    assert.ok(response.ok, text);
    return text && JSON.parse(text);
  }

  multi(operations, headers) {
    return this.send("POST", "multi", { operations }, headers);
  }

  /** Writes or creates znodes: `{ path: text or bytes }`. */
  async put(values) {
    for (const [path, body] of Object.entries(values)) {
      const response = await fetch(`${this.#url(path)}?parents=true`, { method: "PUT", headers: this.headers, body });
      assert.ok(response.ok, await response.text());
    }
  }

  /** The data as bytes; `undefined` if there is no such znode. */
  async bytes(path) {
    const response = await fetch(this.#url(path), { headers: this.headers });
    return response.status === 404 ? undefined : Buffer.from(await response.arrayBuffer());
  }

  async get(path) {
    return (await this.bytes(path))?.toString();
  }

  delete(path) {
    return this.send("DELETE", `znodes${path}?recursive=true`);
  }

  /** The text of each znode of a subtree. */
  async tree(path) {
    const { znodes } = await this.send("GET", `tree${path}?with=data`);
    return Object.fromEntries(znodes.map((znode) => [znode.path, znode.data]));
  }

  /** Opens a session that owns these znodes, and then says nothing more. Names that end in `-` or `_` get a number. */
  async openSession(values, timeoutMs = 300_000) {
    for (const parent of Object.keys(values).map(dirname))
      if (!(await this.bytes(parent))) await this.put({ [parent]: "" });
    const { session_id: id, secret } = await this.send("POST", "sessions", { timeout_ms: timeoutMs });
    const operations = Object.entries(values).map(([path, data]) => {
      return { op: "create", path, data, mode: /[-_]$/.test(path) ? "ephemeral-sequential" : "ephemeral" };
    });
    await this.multi(operations, { "Quorate-Session": id, "Quorate-Session-Secret": secret });
    return id;
  }

  #url(path) {
    return `${this.base}/v1/znodes${path.split("/").map(encodeURIComponent).join("/")}`;
  }
}

/** Writes an auth file with an issuer whose tokens `mint` signs. Returns the server's arguments, too. */
export function ownIssuer(t, more = "") {
  const cwd = directory(t);
  quorate(["token", "keygen", "local"], { cwd });
  const scopes = '["znode:read", "znode:write", "tenant:admin", "cluster:read", "cluster:admin", "super"]';
  const issuer = `[issuer.local]\nkeys = "local.pub"\ntenant_claim = "/tenant"\ntenant_required = false\nscopes = ${scopes}`;
  writeFileSync(join(cwd, "auth.toml"), `${more}\n${issuer}\n`);
  const mint = (subject, scope, ...args) => {
    return quorate(["token", "mint", "--key", "local.key", "--subject", subject, "--scope", scope, ...args], { cwd });
  };
  return { args: ["--auth", join(cwd, "auth.toml")], mint };
}

export async function signIn(page, token) {
  await page.getByLabel("Token").fill(token);
  await button(page, "Sign in").click();
}

/** Starts a server on loopback, which ends with the test `t`. Returns its origin. */
export async function listen(t, handler) {
  const server = createServer(handler);
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${server.address().port}`;
}

/**
 * A proxy that serves a gateway below `prefix`, and nothing else. It replaces the headers in `replaced`. Returns the
 * gateway's new URL.
 */
export async function proxyBelow(t, prefix, base, replaced = {}) {
  const origin = await listen(t, (incoming, outgoing) => {
    if (!incoming.url.startsWith(`${prefix}/`)) return outgoing.writeHead(404).end();
    const { method } = incoming;
    const headers = { ...incoming.headers, ...replaced };
    const forwarded = request(base + incoming.url.slice(prefix.length), { method, headers }, (response) => {
      response.on("error", () => outgoing.destroy()).pipe(outgoing.writeHead(response.statusCode, response.headers));
    });
    forwarded.on("error", () => (outgoing.headersSent ? outgoing.destroy() : outgoing.writeHead(502).end()));
    outgoing.on("close", () => forwarded.destroy());
    return incoming.pipe(forwarded);
  });
  return origin + prefix;
}
