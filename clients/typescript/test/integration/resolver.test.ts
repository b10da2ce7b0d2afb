import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { describe, test, type TestContext } from "node:test";
import { promisify } from "node:util";

import * as grpc from "@grpc/grpc-js";
import { Client, Perms } from "@quorate/client";
import { registerResolver } from "@quorate/client/grpc";

import { parseInstance } from "../../src/recipes/instance-address.js";
import { forward, needsServer, patient, startEnsemble, startServer, until } from "../servers.js";

const encode = (text: string) => Buffer.from(text);
const logger = { warn() {}, debug() {} };

/** Starts a gRPC server that replies with its name and the authority of the call. */
async function serve(t: TestContext, name: string) {
  const server = new grpc.Server();
  const handle: grpc.handleUnaryCall<string, string> = (call, reply) => reply(null, `${name}@${call.getHost()}`);
  server.register("/Test/Name", handle, encode, String, "unary");
  const flaky: typeof handle = (call, reply) =>
    call.metadata.get("grpc-previous-rpc-attempts").length > 0
      ? reply(null, name)
      : reply({ code: grpc.status.ABORTED });
  server.register("/Test/Flaky", flaky, encode, String, "unary");
  server.register("/Test/Slow", () => undefined, encode, String, "unary");
  const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
  t.after(() => server.forceShutdown());
  return { address: `127.0.0.1:${port}`, stop: promisify(server.tryShutdown.bind(server)) };
}

/** `call` returns the reply, or the message of the error. */
function dial(t: TestContext, client: Client, options?: grpc.ChannelOptions) {
  registerResolver(client);
  options = { "grpc.enable_retries": 0, "grpc.enable_http_proxy": 0, ...options };
  const stub = new grpc.Client("quorate:///services/search", grpc.credentials.createInsecure(), options);
  t.after(() => stub.close());
  const call = (method = "Name") =>
    new Promise<string>((resolve) => {
      stub.makeUnaryRequest(`/Test/${method}`, encode, String, "?", (error, reply) =>
        resolve(error?.message ?? reply!),
      );
    });
  return { stub, call, untilResult: (pattern: RegExp) => until(async () => pattern.test(await call())) };
}

test("the data of an instance is an address, or the JSON of Curator", () => {
  for (const [host, ...texts] of [
    ["a.b", " a.b:80\n", "http://a.b:80/", '{"address":"a.b","port":80,"sslPort":443}'],
    ["::1", "[::1]:80", '{"address":"::1","port":null,"sslPort":80}', '{"address":"[::1]","port":80}'],
  ]) {
    for (const text of texts) assert.deepEqual(parseInstance(text), { host, port: 80 }, text);
  }
  assert.equal(parseInstance('{"address":"a","port":80,"enabled":false}'), "disabled");
  for (const text of ["", "a", "a:0", "a:65536", "::1:80", "a b:80", "{", '{"port":80}', '{"address":"a"}']) {
    assert.equal(parseInstance(text), "invalid", text);
  }
});

void describe("the resolver", { ...needsServer, concurrency: true }, () => {
  test("fails no call while instances are replaced, and without a quorum", async (t) => {
    const ensemble = await startEnsemble({ isImpatient: true });
    t.after(() => ensemble.stop());
    using client = new Client(
      ensemble.addresses.map(({ grpc }) => grpc),
      { logger },
    );
    const start = async (name: string) => {
      const { address, stop } = await serve(t, name);
      const offer = await client
        .services("/services")
        .register("search", name, address, { sessionTimeoutMs: 1_000, startTimeoutMs: patient.timeoutMs });
      return { offer, stop };
    };
    const instances = await Promise.all([..."abc"].map(start));
    const { call } = dial(t, client);
    const results: string[] = [];
    let isCalling = true;
    const calling = (async () => {
      while (isCalling) results.push(await call());
    })();
    const untilCallsReach = (names: string) => {
      const { length } = results;
      const latest = () => [...new Set(results.slice(-12).map(([name]) => name))].sort().join("");
      return until(() => results.length > length + 12 && latest() === names);
    };
    const signal = (name: string) => ensemble.addresses.slice(1).forEach(({ pid }) => process.kill(pid, name));
    try {
      await untilCallsReach("abc");
      for (const names of ["bcd", "cde", "def"]) {
        const old = instances.shift()!;
        await old.offer.close();
        instances.push(await start(names[2]!));
        await untilCallsReach(names);
        await old.stop();
      }
      signal("SIGSTOP");
      const stoppedAt = performance.now();
      await until(() => instances.every(({ offer }) => offer.health.stale));
      while (performance.now() < stoppedAt + 2_000) await untilCallsReach("def");
      signal("SIGCONT");
      await until(() => instances.every(({ offer }) => !offer.health.stale));
      await start("g");
      await untilCallsReach("defg");
    } finally {
      isCalling = false;
      signal("SIGCONT");
    }
    await calling;
    assert.deepEqual(
      results.filter((result) => !/^.@search$/.test(result)),
      [],
    );
  });

  test("says why it has no instance, and recovers", async (t) => {
    const { client: owner, addresses } = await startServer(t);
    const acl = (perms: number) => [{ perms, scheme: "world", id: "anyone" }];
    await owner.create("/services");
    await owner.create("/services/search", null, { acl: acl(Perms.admin) });
    const link = await forward(t, undefined);
    const warn = t.mock.fn();
    using client = new Client(`127.0.0.1:${link.port}`, { logger: { ...logger, warn }, requireAccess: false });
    using strict = new Client(`127.0.0.1:${link.port}`, { logger, failFast: true });
    const channels = [dial(t, client), dial(t, strict)];
    const untilResult = (pattern: RegExp) => Promise.all(channels.map(({ untilResult }) => untilResult(pattern)));
    for (const { call } of channels) assert.match(await call(), /UNAVAILABLE.*Quorate unreachable/);
    link.switchTo(addresses.grpc);
    await untilResult(/UNAVAILABLE.*not allowed/);
    await owner.setAcl("/services/search", acl(Perms.all));
    await untilResult(/UNAVAILABLE.*no instances$/);
    await owner.create("/services/search/bad", "nonsense");
    await untilResult(/UNAVAILABLE.*no instances.*search\/bad/);
    await owner.create("/services/search/a", (await serve(t, "a")).address.replace("127.0.0.1", "localhost"));
    await untilResult(/^a@/);
    assert.equal(warn.mock.calls.filter((call) => String(call.arguments).includes("search/bad")).length, 1);
  });

  test("keeps the channel's timeouts and retries", async (t) => {
    const { client } = await startServer(t);
    for (const name of "ab") {
      await client.create(`/services/search/${name}`, (await serve(t, name)).address, { parents: true });
    }
    const backoff = { initialBackoff: "0.001s", maxBackoff: "0.001s", backoffMultiplier: 1 };
    for (const timeout of ["1s", "0.2s", { seconds: 0, nanos: 200e6 }]) {
      const methodConfig = [
        { name: [{ service: "Test", method: "Slow" }], timeout },
        { name: [{}], retryPolicy: { maxAttempts: 2, retryableStatusCodes: ["ABORTED"], ...backoff } },
      ];
      const options = { "grpc.enable_retries": 1, "grpc.service_config": JSON.stringify({ methodConfig }) };
      const { call, untilResult } = dial(t, client, options);
      for (const reply of [/^a@/, /^b@/]) await untilResult(reply);
      assert.match(await call("Flaky"), /^[ab]$/);
      const calledAt = performance.now();
      assert.match(await call("Slow"), /DEADLINE_EXCEEDED/);
      assert.ok(performance.now() - calledAt > 150);
    }
  });

  test("starts as in the manual with a proxy's variable, and without a quorum", async (t) => {
    const ensemble = await startEnsemble({ isImpatient: true });
    t.after(() => ensemble.stop());
    const survivor = ensemble.addresses[0]!.grpc;
    using owner = new Client(survivor, patient);
    await owner.create("/services/search/a", (await serve(t, "a")).address, { parents: true });
    for (const { pid } of ensemble.addresses.slice(1)) process.kill(pid, "SIGKILL");
    const page = readFileSync(new URL("../../../../../docs/using/discovery.md", import.meta.url), "utf8");
    const program = `
      import grpc, { Client as SearchClient } from "@grpc/grpc-js";
      import { Client } from "@quorate/client";
      ${/```js(.*?)```/s.exec(page)![1]}
      search.makeUnaryRequest("/Test/Name", Buffer.from, String, "?", (error, reply) => {
        console.log(error?.message ?? reply);
        process.exit();
      });`;
    const proxy = `http://127.0.0.1:${(await forward(t, undefined)).port}`;
    const options = { cwd: import.meta.dirname, env: { QUORATE_SERVER: survivor, https_proxy: proxy } };
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program], options);
    assert.equal(stdout, "a@search\n");
  });

  test("keeps the last instance for 5 s", async (t) => {
    const { client } = await startServer(t);
    await client.create("/services/search/a", (await serve(t, "a")).address, { parents: true });
    const { call, untilResult } = dial(t, client);
    assert.equal(await call(), "a@search");
    const deletedAt = performance.now();
    await client.delete("/services/search/a");
    await untilResult(/UNAVAILABLE/);
    assert.ok(performance.now() - deletedAt > 4_900);
    assert.match(await call(), /no instances/);
  });

  test("keeps its list while the channel is idle", async (t) => {
    const { client: owner, addresses } = await startServer(t);
    await owner.create("/services/search/a", (await serve(t, "a")).address, { parents: true });
    const link = await forward(t, addresses.grpc);
    using client = new Client(`127.0.0.1:${link.port}`, { logger });
    const { call } = dial(t, client, { "grpc.client_idle_timeout_ms": 1_000 });
    assert.equal(await call(), "a@search");
    await until(() => client.calls.core.pool.calls.streams === 0);
    link.switchTo(undefined);
    assert.equal(await call(), "a@search");
  });

  test("has no watch while the channel is idle or closed, and keeps the channel's policy", async (t) => {
    const { client } = await startServer(t);
    const { stub, call, untilResult } = dial(t, client, {
      "grpc.client_idle_timeout_ms": 1_000,
      "grpc.service_config": JSON.stringify({ loadBalancingConfig: [{ pick_first: {} }] }),
    });
    assert.match(await call(), /UNAVAILABLE.*no instances/);
    for (const name of "ab") {
      await client.create(`/services/search/${name}`, (await serve(t, name)).address, { parents: true });
    }
    await untilResult(/@search/);
    await until(() => client.calls.core.pool.calls.streams === 0);
    const first = await call();
    assert.match(first, /@search/);
    for (let calls = 0; calls < 10; calls++) assert.equal(await call(), first);
    stub.close();
    await until(() => client.calls.core.pool.calls.streams === 0);
    assert.throws(() => new grpc.Client("quorate://services/search", grpc.credentials.createInsecure()), /slashes/);
  });
});
