import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { test } from "node:test";

import { Client } from "@quorate/client";
import { startServer } from "@quorate/client/testing";

import { freeAddress, needsServer, patient, scratch, setEnvironment, until } from "../servers.js";

test("the report stops when it loses its lock", needsServer, async (t) => {
  const server = await startServer(t);
  const session = await server.client.openSession();
  const lock = await session.acquireLock("/locks/report");
  const stopped = once(lock.signal, "abort");
  await server.endSessions();
  await stopped;
  await assert.rejects(server.client.transaction([lock.check, { create: "/report" }]), { reason: "NO_NODE" });
});

test("more sessions than a page has are listed and ended", needsServer, async (t) => {
  const server = await startServer(t);
  const sessions = await Promise.all(Array.from({ length: 101 }, () => server.client.openSession(patient)));
  const ids = (all: { id: bigint }[]) => all.map(({ id }) => id).sort();
  assert.deepEqual(ids(await server.client.sessions()), ids(sessions));
  await server.endSessions();
  assert.deepEqual(await server.client.sessions(), []);
});

test("only setEnv redirects a service", needsServer, async (t) => {
  setEnvironment(t, { ...process.env });
  for (const name of "SERVER CA CERT KEY SERVER_NAME PASSWORD_FILE TOKEN_FILE TOKEN TENANT".split(" ")) {
    process.env[`QUORATE_${name}`] = "of production";
  }
  await startServer(t);
  assert.equal(process.env.QUORATE_SERVER, "of production");
  const server = await startServer(t, { setEnv: true });
  using service = Client.fromEnv(patient);
  await service.create("/report", "of the test");
  assert.equal((await server.client.get("/report")).text, "of the test");
});

test("the context of Vitest stops the server", needsServer, async () => {
  const cleanUps: (() => Promise<void>)[] = [];
  const { client } = await startServer({ onTestFinished: (cleanUp) => cleanUps.push(cleanUp) });
  await client.get("/");
  await cleanUps[0]!();
  await assert.rejects(client.get("/"), { reason: "CLOSED" });
});

test("a failed start says what to do", needsServer, async (t) => {
  await assert.rejects(startServer(t, { args: ["--no-such-option"] }), /has stopped.*--no-such-option/s);
  const program = join(scratch(t), "quorate");
  setEnvironment(t, { QUORATE_BIN: program });
  await assert.rejects(startServer(t), /PATH.*QUORATE_BIN/);
  writeFileSync(program, "#!/bin/sh\nread line\n", { mode: 0o755 });
  await assert.rejects(startServer(t, { timeoutMs: 50 }), /not ready within 50 ms/);
});

for (const end of ["is killed", "forgets to stop it"]) {
  test(`no server remains if a test ${end}`, needsServer, async () => {
    const program = `
      import { startServer } from "${new URL("../../src/testing.js", import.meta.url).href}";
      console.log((await startServer(undefined, { args: ["--zookeeper=${await freeAddress()}"] })).addresses.zookeeper);
      process.stdin.resume();`;
    const child = spawn(process.execPath, ["--input-type=module", "--eval", program]);
    const port = Number(String(await once(child.stdout, "data")).split(":")[1]);
    const isListening = () => {
      const socket = connect(port, "127.0.0.1");
      return once(socket, "connect").then(
        () => Boolean(socket.destroy()),
        () => false,
      );
    };
    assert.ok(await isListening());
    if (end === "is killed") child.kill("SIGKILL");
    else child.stdin.end();
    await until(async () => !(await isListening()));
  });
}

test("the program of @quorate/server comes after QUORATE_BIN and before PATH", async (t) => {
  const [before, project] = [process.cwd(), scratch(t)];
  process.chdir(project);
  t.after(() => process.chdir(before));
  setEnvironment(t, { PATH: project, QUORATE_BIN: "" });
  await assert.rejects(startServer(t), /spawn quorate ENOENT/);
  mkdirSync("node_modules/@quorate/server", { recursive: true });
  writeFileSync("node_modules/@quorate/server/index.js", "exports.path = 'of-package';");
  await assert.rejects(startServer(t), /spawn of-package ENOENT/);
  process.env.QUORATE_BIN = "of-variable";
  await assert.rejects(startServer(t), /spawn of-variable ENOENT/);
});
