// Server-sent events in their usual clients: EventSource in a browser, and curl. Each client receives each change
// exactly once and in order, also when servers and gateways restart.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createServer } from "node:http";
import { createInterface } from "node:readline";
import { test } from "node:test";

import { launch, serveEmptyPages } from "./harness/browser.mjs";
import { Ensemble, Server, until, within } from "./harness/processes.mjs";

/** Number of changes in each test. */
const CHANGES = 120;

/** Writes data, and repeats the request until it succeeds. The idempotency key prevents a second change. */
async function put(http, path, data) {
  const headers = { "idempotency-key": crypto.randomUUID() };
  await until(`${path} is written`, async () => {
    const written = await fetch(`${http}/v1/znodes${path}`, { method: "PUT", headers, body: data }).catch(() => null);
    const status = written?.status ?? 503;
    assert.ok([200, 201, 503, 504].includes(status), `${status}: ${await written?.text()}`);
    return status < 300;
  });
}

/** Opens a page that collects the events of an EventSource. */
async function openReader(browser, origin, url) {
  const page = await browser.newPage();
  await page.goto(origin);
  await page.evaluate((url) => {
    window.events = [];
    window.reconnects = 0;
    const source = new EventSource(url);
    source.onerror = () => (window.reconnects += 1);
    for (const kind of ["created", "changed", "deleted", "reset"]) {
      source.addEventListener(kind, (event) => window.events.push({ kind, id: event.lastEventId, data: event.data }));
    }
    return new Promise((resolve) => (source.onopen = resolve));
  }, url);
  return {
    events: () => page.evaluate(() => window.events.map(({ kind, data }) => `${kind} ${JSON.parse(data).data ?? ""}`)),
    reconnects: () => page.evaluate(() => window.reconnects),
  };
}

/** Reads events with curl. Whenever the stream ends, starts curl again, which resumes after the last event. */
class CurlReader {
  events = [];
  // The first connection is not a reconnect.
  reconnects = -1;
  #lastEventId = "";
  #child;
  #stopped = false;

  constructor(t, url) {
    t.after(() => this.#end());
    this.#read(url);
  }

  async #read(url) {
    while (!this.#stopped) {
      let isConnected = false;
      const resume = this.#lastEventId === "" ? [] : ["--header", `Last-Event-ID: ${this.#lastEventId}`];
      const args = ["--silent", "--no-buffer", "--fail", ...resume, url];
      this.#child = spawn("curl", args, { stdio: ["ignore", "pipe", "ignore"] });
      let event = {};
      for await (const line of createInterface({ input: this.#child.stdout })) {
        // Attempts while nothing listens are not counted.
        this.reconnects += isConnected ? 0 : 1;
        isConnected = true;
        const [, field, value] = line.match(/^(\w+): (.*)$/) ?? [];
        if (field) event[field] = value;
        if (line !== "") continue;
        this.#store(event);
        event = {};
      }
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  /** Stores a complete event. After a reconnect, the server repeats an event that was incomplete. */
  #store({ event, id, data }) {
    this.#lastEventId = id ?? this.#lastEventId;
    if (event && event !== "bookmark") this.events.push(`${event} ${JSON.parse(data).data ?? ""}`);
  }

  #end() {
    this.#stopped = true;
    this.#child.kill();
  }
}

/**
 * Changes a znode `CHANGES` times, and checks that a page and curl receive every change. `actions[n]` runs before
 * change n. Returns the number of reconnects of both readers.
 */
async function checkReaders(t, origin, http, actions) {
  await put(http, "/app", "0");
  const url = `${http}/v1/watch?path=/app&data=true`;
  const page = await openReader(await launch(t), origin, url);
  const curl = new CurlReader(t, url);
  // A watch receives only changes after its start.
  await until("both streams are open", async () => (await countOpenStreams(http)) === 2);
  for (let change = 1; change <= CHANGES; change += 1) {
    await actions[change]?.();
    await put(http, "/app", String(change));
  }
  const expected = Array.from({ length: CHANGES }, (_, index) => `changed ${index + 1}`);
  const hasAll = async () => (await page.events()).length >= CHANGES && curl.events.length >= CHANGES;
  await until("all events arrive", hasAll);
  assert.deepEqual(await page.events(), expected);
  assert.deepEqual(curl.events, expected);
  return { page: await page.reconnects(), curl: curl.reconnects };
}

/** Reads a metric of a server or a gateway. */
async function readMetric(http, name) {
  const text = await (await fetch(`${http}/metrics`)).text();
  const value = text.split("\n").find((line) => line.startsWith(`${name} `));
  assert.ok(value, `no ${name} in ${text}`);
  return Number(value.split(" ")[1]);
}

/** Returns the number of open event streams. */
function countOpenStreams(http) {
  return readMetric(http, "quorate_gateway_event_streams");
}

test("readers receive each change once across server restarts", async (t) => {
  const origin = await serveEmptyPages(t);
  const server = await Server.start(t, { args: ["--cors-origins", origin] });
  const restart = async () => {
    await server.kill();
    await server.restart();
  };
  const reconnects = await checkReaders(t, origin, server.http, {
    30: restart,
    80: async () => {
      // Both readers must have resumed before the second restart.
      await until("both streams are open again", async () => (await countOpenStreams(server.http)) === 2);
      await restart();
    },
  });
  // Both lost their connections and reconnected automatically.
  assert.ok(reconnects.page >= 2 && reconnects.curl >= 2, JSON.stringify(reconnects));
});

test("readers receive each change once after a leader and a gateway fail", async (t) => {
  const origin = await serveEmptyPages(t);
  const ensemble = await Ensemble.start(t);
  const servers = ensemble.servers.map((server) => server.grpc);
  const gateway = await Server.startGateway(t, servers, { args: ["--cors-origins", origin] });
  const reconnects = await checkReaders(t, origin, gateway.http, {
    30: () => ensemble.killLeader(),
    80: async () => {
      await gateway.kill();
      await gateway.restart();
    },
  });
  // Only the restart of the gateway interrupted the streams, not the failure of the leader.
  assert.ok(reconnects.page >= 1 && reconnects.curl === 1, JSON.stringify(reconnects));
});

/** A proxy that cuts its nth stream after `counts[n]` events, and awaits `meanwhile(n)` first. Returns its URL. */
async function cutStreams(t, url, counts, meanwhile) {
  let streams = 0;
  async function pass(request, response) {
    const number = streams++;
    const { body } = await fetch(url, { headers: { "last-event-id": request.headers["last-event-id"] ?? "" } });
    response.writeHead(200, { "content-type": "text/event-stream", "access-control-allow-origin": "*" });
    let [rest, left] = ["", counts[number] ?? Infinity];
    for await (const text of body.pipeThrough(new TextDecoderStream())) {
      const blocks = (rest + text).split("\n\n");
      rest = blocks.pop();
      for (const event of blocks.filter((block) => block.startsWith("event"))) {
        response.write(`retry: 10\n${event}\n\n`);
        if (--left === 0) return meanwhile(number);
      }
    }
  }
  const proxy = createServer((request, response) => {
    const cut = () => response.socket?.end();
    pass(request, response).then(cut, cut);
  });
  await new Promise((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  t.after(() => proxy.close().closeAllConnections());
  return `http://127.0.0.1:${proxy.address().port}`;
}

test("an EventSource has the right copy after cuts within a state", async (t) => {
  const { http } = await Server.start(t);
  const paths = ["/app", ...Array.from("abcdefgh", (name) => `/app/${name}`)];
  for (const path of paths) await put(http, path, "");
  const page = await (await launch(t)).newPage();
  await page.goto(await serveEmptyPages(t));
  // Within the first state, just after a reset, and within the state that follows a reset.
  const url = await cutStreams(t, `${http}/v1/watch?path=/app&recursive=true&initial=true`, [4, 1, 4], async (cut) => {
    await until("the events arrive", async () => (await page.evaluate(() => window.count)) === [4, 5, 9][cut]);
    await fetch(`${http}/v1/znodes${paths.splice(1, 1)[0]}`, { method: "DELETE" });
  });
  function keepCopy(url) {
    const [source, copy] = [new EventSource(url), new Set()];
    window.count = 0;
    for (const kind of ["reset", "created"]) source.addEventListener(kind, () => (window.count += 1));
    source.addEventListener("reset", () => copy.clear());
    source.addEventListener("created", ({ data }) => copy.add(JSON.parse(data).path));
    return new Promise((resolve) => source.addEventListener("bookmark", () => resolve([...copy].sort())));
  }
  const copy = await within(page.evaluate(keepCopy, url), "a state is complete");
  assert.deepEqual(copy, ["/app", ...Array.from("defgh", (name) => `/app/${name}`)]);
});

test("a stopped reader loses only its own stream", async (t) => {
  const origin = await serveEmptyPages(t);
  const server = await Server.start(t, { args: ["--cors-origins", origin, "--read-timeout-ms", "4000"] });
  await put(server.http, "/slow", "");
  const page = await openReader(await launch(t), origin, `${server.http}/v1/watch?path=/slow`);
  const args = ["--silent", "--no-buffer", `${server.http}/v1/watch?path=/slow&data=true`];
  const curl = spawn("curl", args, { stdio: ["ignore", "ignore", "ignore"] });
  t.after(() => curl.kill("SIGKILL"));
  const ended = new Promise((resolve) => curl.once("exit", resolve));
  await until("both streams are open", async () => (await countOpenStreams(server.http)) === 2);
  curl.kill("SIGSTOP");

  let changes = 0;
  await until("the stream of curl is dropped", async () => {
    await put(server.http, "/slow", "x".repeat(500_000));
    changes += 1;
    return (await countOpenStreams(server.http)) === 1;
  });
  await until("the page receives all changes", async () => (await page.events()).length === changes);
  assert.equal(await page.reconnects(), 0, "the stream of the page was interrupted");
  // The server has not closed a stream of its built-in gateway.
  assert.equal(await readMetric(server.http, "quorate_outboxes_lost_total"), 0);
  curl.kill("SIGCONT");
  await within(ended, "curl exits at the end of its stream");
});
