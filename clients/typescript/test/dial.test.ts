import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer, isIP, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Worker } from "node:worker_threads";

import { HttpProxy } from "../src/http2/http-proxy.js";
import { alternateFamilies } from "../src/http2/tcp.js";
import { Clock } from "./clock.js";
import { HAS_IPV6, mockNames } from "./network.js";
import { ignore, Peer } from "./peer.js";

/** Other systems have only one IPv4 address on loopback, or reject connections if the backlog is full. */
const needsLinux = { skip: process.platform !== "linux" };

/** Returns the `:authority` with which a client of this address arrives at the peer. */
async function authorityOf(peer: Peer, address: string): Promise<string | undefined> {
  const read = peer.client({ failFast: true }, address).get("/");
  const [channel] = await Promise.all([peer.accept().then((channel) => (channel.serve(), channel)), read]);
  return channel.headers[":authority"];
}

test("a client connects to each form of an address", async (context) => {
  new Clock(context);
  const peer = await Peer.start(context);
  const { port } = peer;
  mockNames(context, { "server.test": ["127.0.0.1"] });
  for (const host of ["127.0.0.1", "server.test"]) {
    for (const address of [
      `${host}:${port}`,
      `http://${host}:${port}/`,
      `${host.toUpperCase()}:${port},${host}:${port}`,
    ]) {
      assert.equal(await authorityOf(peer, address), `${host}:${port}`);
    }
  }
});

test("a client connects to each form of an IPv6 address", { skip: !HAS_IPV6 }, async (context) => {
  new Clock(context);
  const peer = await Peer.start(context, "::1");
  const { port } = peer;
  for (const address of [`[::1]:${port}`, `http://[::1]:${port}`, `[0:0:0:0:0:0:0:1]:${port}`]) {
    assert.equal(await authorityOf(peer, address), `[::1]:${port}`);
  }
  const mapped = await Peer.start(context);
  assert.equal(await authorityOf(mapped, `[::ffff:127.0.0.1]:${mapped.port}`), `[::ffff:7f00:1]:${mapped.port}`);
});

/** Listens without ever accepting, and fills the backlog, so that the kernel drops the packets of further clients. */
async function dropPackets(context: TestContext, host: string, port: number): Promise<void> {
  const program = `
    const { parentPort, workerData } = require("node:worker_threads");
    require("node:net").createServer().listen({ ...workerData, backlog: 1 }, () => {
      parentPort.postMessage("listening");
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0);
    });`;
  const worker = new Worker(program, { eval: true, workerData: { host, port } });
  await once(worker, "message");
  // Linux queues one connection more than the backlog.
  const queued = [connect(port, host), connect(port, host)];
  await Promise.all(queued.map((socket) => once(socket, "connect")));
  context.after(async () => {
    for (const socket of queued) socket.destroy();
    await worker.terminate();
  });
}

test("a client tries the next IP address of a name after 250 ms", needsLinux, async (context) => {
  const peer = await Peer.start(context);
  await dropPackets(context, "127.0.0.2", peer.port);
  const clock = new Clock(context);
  const lookup = mockNames(context, { "server.test": ["127.0.0.2", "127.0.0.1"] });
  const authority = authorityOf(peer, `server.test:${peer.port}`);
  while (lookup.mock.callCount() === 0) await setImmediate();
  clock.advance(249);
  await peer.settle();
  assert.equal(peer.counts.connections, 0);
  clock.advance(1);
  assert.equal(await authority, `server.test:${peer.port}`);
});

test("a client passes an IP address that accepts connections but hangs", needsLinux, async (context) => {
  const peer = await Peer.start(context);
  const hanging = createServer().listen(peer.port, "127.0.0.2");
  context.after(() => hanging.close());
  await once(hanging, "listening");
  const clock = new Clock(context);
  mockNames(context, { "server.test": ["127.0.0.2", "127.0.0.1"] });
  const authority = authorityOf(peer, `server.test:${peer.port}`);
  const [socket] = (await once(hanging, "connection")) as [Socket];
  await once(socket, "data");
  clock.advance(250);
  await Promise.all([authority, once(socket, "close")]);
});

test("a client reaches the tenth IP address of a name, after its first call has ended", needsLinux, async (context) => {
  const peer = await Peer.start(context);
  peer.onChannel = (channel) => channel.serve();
  const hanging = createServer((socket) => socket.on("error", ignore).resume()).listen(peer.port, "127.0.0.2");
  context.after(() => hanging.close());
  await once(hanging, "listening");
  const clock = new Clock(context);
  mockNames(context, { "server.test": [...Array<string>(9).fill("127.0.0.2"), "127.0.0.1"] });
  const client = peer.client({ failFast: true }, `server.test:${peer.port}`);
  const shortCall = assert.rejects(client.get("/", { timeoutMs: 1_000 }), { reason: "TIMEOUT" });
  for (let attempts = 0; attempts < 9; attempts++) {
    await once(hanging, "connection");
    clock.advance(250);
  }
  await shortCall;
  assert.equal((await client.get("/")).text, "channel");
});

test("IPv6 and IPv4 take turns, beginning with the family of the first address", () => {
  const orderOf = (resolved: string[]) => {
    const addresses = resolved.map((address) => ({ address, family: isIP(address) }));
    return alternateFamilies(addresses).map(({ address }) => address);
  };
  assert.equal(orderOf(["::1", "::2", "::3", "127.0.0.1", "127.0.0.2"]).join(" "), "::1 127.0.0.1 ::2 127.0.0.2 ::3");
  assert.equal(orderOf(["127.0.0.1", "::3", "::2", "::1", "127.0.0.2"]).join(" "), "127.0.0.1 ::3 127.0.0.2 ::2 ::1");
});

test("the proxy is that of the environment, unless NO_PROXY covers the server", () => {
  const nameOf = (server: string, environment: Record<string, string>) =>
    HttpProxy.find(new URL(`https://${server}`), environment)?.name;
  const server = "a.example:7181";
  assert.equal(nameOf(server, {}), undefined);
  assert.equal(nameOf(server, { https_proxy: "p:3128", ALL_PROXY: "q" }), "the proxy http://p:3128 (https_proxy)");
  assert.equal(nameOf(server, { HTTPS_PROXY: "", all_proxy: "http://u:secret@q" }), "the proxy http://q (all_proxy)");
  assert.equal(nameOf(server, { HTTPS_PROXY: "http://u:secret@p:99999" }), "the proxy in HTTPS_PROXY");
  assert.equal(nameOf(server, { ALL_PROXY: "socks5://p:1080" }), undefined);
  assert.equal(nameOf(server, { HTTPS_PROXY: "p", no_proxy: "*" }), undefined);
  const NO_PROXY = "Inside.example, .corp,10.0.0.0/8,192.0.2.1,[2001:db8::1],fd00::/8,b.example:7181,10.0.0.0/99";
  const isProxied = (host: string) => nameOf(`${host}:7181`, { HTTPS_PROXY: "p", NO_PROXY }) !== undefined;
  const direct = [
    "inside.example",
    "a.inside.example",
    "a.corp",
    "10.1.2.3",
    "192.0.2.1",
    "[2001:db8::1]",
    "[fd00::2]",
    "b.example",
  ];
  assert.deepEqual(direct.filter(isProxied), []);
  const proxied = ["notinside.example", "a.example", "11.0.0.1", "192.0.2.11", "[2001:db8::2]"];
  assert.deepEqual(proxied.filter(isProxied), proxied);
});

test("a proxy with TLS is refused", async () => {
  const server = new URL("https://a.example:7181");
  const proxy = HttpProxy.find(server, { HTTPS_PROXY: "https://u:secret@proxy.invalid" })!;
  assert.equal(proxy.name, "the proxy https://proxy.invalid (HTTPS_PROXY)");
  const unused = () => assert.fail("the client has connected");
  await assert.rejects(proxy.connect(server, AbortSignal.abort(), unused, unused), /no TLS to proxies/);
});
