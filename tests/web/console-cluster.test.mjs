// The console's screens Cluster and Load.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";

import { button, Client, health, link, openConsole, ownIssuer, shows, showsValue, signIn } from "./harness/console.mjs";
import { directory, Ensemble, Server, startQuorate, until } from "./harness/processes.mjs";

const card = (page, id) => page.getByRole("region", { name: `Server ${id}` });
const problems = (page) => page.getByRole("status", { name: "Problems" });
const rows = (page, table) => page.getByRole("table", { name: table }).locator("tbody tr");
const showsFirst = (page, table, text) => rows(page, table).first().filter({ hasText: text }).waitFor();

async function read(client, path, times) {
  for (let at = 0; at < times; at++) await client.get(path);
}

/** The number of samples in each line of a chart. */
async function samples(page, title) {
  const lines = page.getByRole("img", { name: title }).locator("path");
  await lines.first().waitFor({ state: "attached" });
  return lines.evaluateAll((all) => all.map((line) => line.getAttribute("d").split(/[ML]/).length - 1));
}

// The servers take a sample only every ten seconds.
describe("cluster and load", { concurrency: true }, () => {
  test("server 1 shows that server 3 is out of memory and busy, who causes that, and the past after a reload", async (t) => {
    const config = join(directory(t), "quorate.toml");
    writeFileSync(config, 'memory_limit = "64MiB"');
    const ensemble = await Ensemble.start(t, { args: ["--config", config] });
    const [first, second, third] = ensemble.servers.map(({ http }) => new Client(`http://${http}`));
    await first.put({ "/a": "x".repeat(600_000), "/b": "x".repeat(600_000), "/hot": "1", "/calm": "" });
    const page = await openConsole(t, first.base);
    await shows(health(page), "Healthy");
    writeFileSync(config, 'memory_limit = "1MiB"');
    await ensemble.restart(3);
    startQuorate(t, ["watch", "/calm", "--server", ensemble.servers[1].grpc]);

    await health(page).getByRole("link").click();
    await shows(problems(page), /at server 3, .* raise memory_limit/);
    await Promise.all([shows(card(page, 3), /\d problems?/), shows(card(page, 3), "of 1 MiB")]);
    await shows(health(page), /\d problems?/);
    await Promise.all([shows(card(page, 1), "of 64 MiB"), shows(card(page, 1), /iB free/)]);
    assert.doesNotMatch(await problems(page).textContent(), /All is well|at server [12], /);
    const rate = async (id) => parseFloat((await card(page, id).getByRole("link").textContent()).replace(",", ""));
    await until("server 3 is the busiest, and is in the charts", async () => {
      await read(third, "/hot", 10);
      const isDrawn = (await page.getByRole("img", { name: /^Znodes/ }).count()) > 0;
      return (await rate(3)) > 1 + (await rate(1)) && isDrawn && (await samples(page, /^Znodes/))[2] > 0;
    });

    const before = await samples(page, /^Znodes/);
    const asked = page.waitForRequest(/history_ms=3600000/);
    await Promise.all([asked, page.reload()]);
    const after = await samples(page, /^Znodes/);
    assert.ok(after.length === 3 && after.every((count, at) => count >= before[at]), `${before}, then ${after}`);

    await read(second, "/calm", 2);
    await card(page, 3).getByRole("link").click();
    await showsFirst(page, "Busiest clients", /127\.0\.0\.1.*HTTP at server 3.*\/hot/);
    await showsFirst(page, "Busiest paths", "/hot");
    await rows(page, "Who watches what")
      .filter({ hasText: /\/calm.*127\.0\.0\.1:\d+/ })
      .waitFor();
    await link(page, "/hot").first().click();
    await showsValue(page, "1");
  });

  test("the leadership is handed over, and servers that are down stand out, also through a separate gateway", async (t) => {
    const { servers } = await Ensemble.start(t);
    const gateway = await Server.startGateway(t, [servers[0].grpc]);
    const page = await openConsole(t, gateway.http, "#/cluster");
    await shows(page, "All is well with all 3 servers");
    const target = (
      await button(page, /^Make leader/)
        .first()
        .getAttribute("aria-label")
    ).at(-1);
    await button(page, `Make leader: server ${target}`).click();
    await button(page, "Hand over").click();
    await shows(card(page, target), "leading");
    await rows(page, "Events")
      .filter({ hasText: `handed the leadership to server ${target}, because an operator` })
      .waitFor();
    process.kill(servers[2].pid, "SIGKILL");
    await shows(problems(page), /Server 3 is not connected.*one more failure stops all writes/);
    await Promise.all([shows(card(page, 3), "1 problem"), shows(card(page, 3), "No figures")]);
    process.kill(servers[1].pid, "SIGKILL");
    await Promise.all([shows(health(page), "No writes"), shows(card(page, 2), "No figures")]);
    await link(page, "Load").click();
    await shows(page, "The clients of server 2 are missing");
  });

  test("the load shows each user only what its tenant and its scopes allow", async (t) => {
    const { args, mint } = ownIssuer(t);
    const server = await Server.start(t, { args });
    const operator = new Client(server.http, mint("olga", "super"));
    await operator.send("POST", "tenants", { name: "shop" });
    const paths = Array.from({ length: 7 }, (_, at) => `/cart-${at}`);
    await operator.put({ "/outside": "", ...Object.fromEntries(paths.map((path) => [`/tenants/shop${path}`, ""])) });
    const token = mint("carol", "tenant:admin", "--tenant", "shop");
    const page = await openConsole(t, server.http, "#/load");
    await read(operator, "/outside", 20);
    for (const [at, path] of paths.entries()) await read(new Client(server.http, token), path, 1 + at);
    async function become(from, next) {
      await button(page, from).click();
      await button(page, "Sign out").click();
      await signIn(page, next);
    }

    await signIn(page, token);
    await showsFirst(page, "Busiest paths", /^\/cart-6.*local\/carol/);
    assert.equal(await rows(page, "Busiest paths").count(), 5);
    await button(page, "Show more: Busiest paths").click();
    await link(page, "/cart-0").waitFor();
    assert.doesNotMatch(await page.getByRole("main").textContent(), /outside|olga|tenants/);
    assert.equal(await health(page).textContent(), "Serving");
    assert.equal(await link(page, "Cluster").count(), 0);

    await become("local/carol", mint("moni", "cluster:read"));
    await showsFirst(page, "Busiest paths", /^\/\*/);
    assert.equal(await page.getByRole("main").getByRole("link").count(), 0);
    await shows(health(page), "Healthy");

    await become("local/moni", mint("rita", "znode:read"));
    await shows(page, "No access");
    assert.equal(await health(page).textContent(), "Serving");
    assert.equal(await link(page, "Load").count(), 0);
  });
});
