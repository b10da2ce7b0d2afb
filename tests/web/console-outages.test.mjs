// The console when connections are silent, slow or scarce, and when the ensemble has no quorum.

import assert from "node:assert/strict";
import { connect, createServer } from "node:net";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import {
  button,
  Client,
  dialog,
  health,
  isGone,
  link,
  openConsole,
  ownIssuer,
  row,
  shows,
  showsValue,
  signIn,
} from "./harness/console.mjs";
import { Ensemble, Server, strictlyAtMost, until, within } from "./harness/processes.mjs";

const live = (page) => page.locator(".live").getByText("Live");

/** A network between the browser and a server. `silence` makes the open connections lose everything, as a NAT may. */
async function network(t, base) {
  const links = new Set();
  const relay = createServer((near) => {
    const far = connect(new URL(base).port, "127.0.0.1");
    const link = { near, isSilent: false };
    links.add(link);
    near.on("data", (bytes) => link.isSilent || far.write(bytes));
    far.on("data", async (bytes) => {
      far.pause();
      for (let at = 0; at < bytes.length && !link.isSilent; at += 16_384) {
        near.write(bytes.subarray(at, at + 16_384));
        if (bytes.length > 16_384) await state.afterLargePart();
      }
      far.resume();
    });
    for (const socket of [near, far]) socket.on("error", () => {});
    near.on("close", () => far.destroy());
    far.on("close", () => link.isSilent || near.end());
  });
  await new Promise((resolve) => relay.listen(0, "127.0.0.1", resolve));
  t.after(() => (relay.close(), links.forEach(({ near }) => near.destroy())));
  const state = {
    base: `http://127.0.0.1:${relay.address().port}`,
    silence: () => links.forEach((link) => (link.isSilent = true)),
    afterLargePart: () => {},
  };
  return state;
}

async function review(page, text) {
  await button(page, "Edit").click();
  await page.getByRole("textbox", { name: "Value" }).fill(text);
  await button(page, "Review and save").click();
}

// These tests mostly wait for time limits.
describe("outages", { concurrency: true }, () => {
  test("strict: silent connections end the badge Live within seconds, and the page recovers by itself", async (t) => {
    const server = await Server.start(t);
    const client = new Client(server.http);
    await client.put({ "/a": "old" });
    const { base, silence } = await network(t, server.http);
    const page = await openConsole(t, base, "#/tree/a");
    await Promise.all([showsValue(page, "old"), live(page).waitFor()]);
    silence();
    await client.put({ "/a": "new", "/b": "" });
    const start = Date.now();
    await isGone(live(page));
    strictlyAtMost(t, "the badge gives up, before any request does", Date.now() - start, 14_000);
    await shows(health(page), /Waiting|No answer/);
    await Promise.all([showsValue(page, "new"), row(page, "b").waitFor(), live(page).waitFor()]);
  });

  test("a page that is locked out drops the value, and shows the new one when it is let in again", async (t) => {
    const server = await Server.start(t);
    const client = new Client(server.http);
    const permit = async (perms) => {
      const body = JSON.stringify({ acl: [{ scheme: "world", id: "anyone", perms }] });
      const headers = { "content-type": "application/json" };
      assert.ok((await fetch(`${server.http}/v1/acls/a`, { method: "PUT", headers, body })).ok);
    };
    await client.put({ "/a": "outdated" });
    const page = await openConsole(t, server.http, "#/tree/a");
    await Promise.all([showsValue(page, "outdated"), live(page).waitFor()]);
    await permit("wa");
    await isGone(page.getByText("outdated"));
    await client.put({ "/a": "new" });
    await permit("rwa");
    await Promise.all([showsValue(page, "new"), live(page).waitFor()]);
  });

  test("a save without an answer says so, and a large value may take longer than that", async (t) => {
    const server = await Server.start(t);
    const large = Buffer.from(crypto.getRandomValues(new Uint8Array(65_536))).toString("hex");
    await new Client(server.http).put({ "/a": "old", "/large": large.repeat(2) });
    const thin = await network(t, server.http);
    const reader = await openConsole(t, thin.base);
    await live(reader).waitFor();
    thin.afterLargePart = () => sleep(2200);
    const start = Date.now();
    await row(reader, "large").click();

    const page = await openConsole(t, server.http, "#/tree/a");
    await review(page, "new");
    await page.route("**/v1/multi", (route) => route.request().postData().includes('"set"') || route.fallback());
    await button(page, "Save").click();
    const arrival = shows(reader, "256 KiB").then(() => Date.now() - start);
    await shows(dialog(page), "The server does not answer. The change may have been made");
    assert.ok((await arrival) > 15_000, "the link was thin enough");
  });

  test("a page has one stream, and six windows on six connections save and follow changes", async (t) => {
    const server = await Server.start(t);
    const client = new Client(server.http);
    await client.put({ "/a": "old" });
    const first = await openConsole(t, server.http, "#/tree/a");
    await Promise.all([showsValue(first, "old"), live(first).waitFor()]);
    const streams = /^quorate_gateway_event_streams (\d+)/m.exec(await (await fetch(`${server.http}/metrics`)).text());
    assert.ok(streams[1] <= 1, streams[0]);
    const others = await Promise.all(Array.from({ length: 5 }, () => first.context().newPage()));
    await Promise.all(others.map((page) => page.goto(first.url()).then(() => live(page).waitFor())));
    const pages = [first, ...others];
    await review(first, "new");
    await button(first, "Save").click();
    await shows(first, "Saved /a");
    await client.put({ "/b": "" });
    await Promise.all(pages.flatMap((page) => [showsValue(page, "new"), row(page, "b").waitFor()]));
  });

  test("without a quorum, open and new pages say so and show the last state, also to a plain reader", async (t) => {
    // `dev-cluster` asks for the status without a token.
    const { args, mint } = ownIssuer(t, 'anonymous = ["cluster:read"]');
    const [first, ...others] = (await Ensemble.start(t, { args, isImpatient: true })).servers;
    const base = `http://${first.http}`;
    await until("the ensemble serves", async () => (await fetch(`${base}/readyz`)).ok);
    await new Client(base, mint("olga", "super")).put({ "/app/color": "blue" });
    async function open() {
      const page = await openConsole(t, base, "#/tree/app/color?sign-in=yes");
      await signIn(page, mint("rita", "znode:read"));
      await Promise.all([showsValue(page, "blue"), row(page, "color").waitFor()]);
      assert.equal(await link(page, "Cluster").count(), 0);
      return page;
    }
    async function showsOutage(page) {
      await Promise.all([shows(health(page), "No writes"), shows(page, "This is the last known state")]);
      assert.equal(await live(page).count(), 0);
      await showsValue(page, "blue");
      assert.equal(await page.getByText("consistency=local").count(), 0);
    }
    const page = await open();
    await Promise.all([shows(health(page), "Serving"), live(page).waitFor()]);
    for (const { pid } of others) process.kill(pid, "SIGSTOP");
    try {
      await showsOutage(page);
      // A server answers ordinary reads for some seconds more.
      const reader = new Client(base, mint("rita", "znode:read"));
      await until("reads fail", () =>
        within(reader.get("/app"), "", 1000).then(
          () => false,
          () => true,
        ),
      );
      await showsOutage(await open());
    } finally {
      for (const { pid } of others) process.kill(pid, "SIGCONT");
    }
    await Promise.all([shows(health(page), "Serving"), live(page).waitFor()]);
    await isGone(page.getByText("This is the last known state"));
    for (const { pid } of others) process.kill(pid, "SIGKILL");
    await showsOutage(page);
  });
});
