import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";

import { type CandidateOptions, Client, type Lock, Perms } from "@quorate/client";

import { forward, needsServer, patient, startServer, until } from "../servers.js";

/** Runs a candidate at `/e`, and records what happens to it. */
function stand(client: Client, lead = (term: Lock): unknown => once(term.signal, "abort"), options?: CandidateOptions) {
  const terms: Lock[] = [];
  const reasons: unknown[] = [];
  const candidate = client.candidate("/e", {
    sessionTimeoutMs: patient.timeoutMs,
    ...options,
    onRetry: (error) => reasons.push(error?.reason),
  });
  const running = candidate.run((term) => terms.push(term) && lead(term));
  return { candidate, running, terms, reasons };
}

void describe("a candidate", { ...needsServer, concurrency: true }, () => {
  test("stands again after `lead` has returned", async (t) => {
    const { candidate, terms, reasons } = stand((await startServer(t)).client, () => undefined);
    await assert.rejects(candidate.run(String), /running already/);
    await until(() => terms.length === 2);
    assert.deepEqual(reasons.slice(0, 1), [undefined]);
    assert.ok(terms[1]!.token > terms[0]!.token);
    await candidate.close();
  });

  test("stands again after its session has ended, whether it led or waited", async (t) => {
    const server = await startServer(t);
    const both = [stand(server.client), stand(server.client)];
    await until(async () => (await server.client.exists("/e"))?.numChildren === 2);
    await server.endSessions();
    await until(() => both.every(({ reasons }) => reasons[0]));
    await until(async () => (await server.client.exists("/e"))?.numChildren === 2);
    for (const { candidate } of both) await candidate.close();
    assert.deepEqual(await server.client.sessions(), []);
  });

  test("stands again after its znode was deleted while it waited", async (t) => {
    const { client } = await startServer(t);
    await (await client.openSession(patient)).acquireLock("/e");
    const { candidate, terms, reasons } = stand(client);
    await until(async () => (await client.count("/e")) === 2);
    await client.delete("/e", { recursive: true });
    await until(() => terms.length === 1);
    assert.deepEqual(reasons, ["NO_NODE"]);
    await candidate.close();
  });

  test("takes an error of `lead` for a loss before the news of that loss", async (t) => {
    const warn = t.mock.fn();
    const { client } = await startServer(t, { client: { logger: { warn, debug() {} } } });
    const { candidate, reasons } = stand(client, async ({ path }) => {
      await client.delete(path);
      throw new Error("fenced");
    });
    await until(() => reasons.includes("NO_NODE"));
    assert.match(String(warn.mock.calls[0]?.arguments), /fenced/);
    await candidate.close();
  });

  test("outlasts outages, also at its start", async (t) => {
    const { addresses } = await startServer(t);
    const link = await forward(t, undefined);
    using client = new Client(`127.0.0.1:${link.port}`, { failFast: true });
    const { candidate, terms, reasons } = stand(client, undefined, { sessionTimeoutMs: 1_000 });
    await until(() => reasons.includes("UNREACHABLE"));
    link.switchTo(addresses.grpc);
    await until(() => terms[0]);
    link.switchTo(undefined);
    await until(() => terms.at(-1)!.signal.aborted);
    const { length } = terms;
    link.switchTo(addresses.grpc);
    await until(() => terms.length > length);
    await candidate.close();
  });

  test("that is cancelled leads until `lead` has returned", async (t) => {
    const { client } = await startServer(t);
    const cancel = new AbortController();
    let last: string | undefined;
    const lead = async ({ signal, check }: Lock) => {
      await once(signal, "abort");
      await client.transaction([check, { create: "/last" }]);
      last = (await client.leader("/e"))?.text;
    };
    const { running, terms, reasons } = stand(client, lead, { data: "me", signal: cancel.signal });
    await until(() => terms[0]);
    cancel.abort();
    await running;
    assert.deepEqual([last, await client.leader("/e"), reasons], ["me", undefined, []]);
  });

  test("ends with errors that waiting cannot mend", async (t) => {
    const { client } = await startServer(t);
    await assert.rejects(stand(client, () => client.get("/missing")).running, { path: "/missing" });
    assert.equal(await client.leader("/e"), undefined);
    await assert.rejects(client.candidate("relative").run(String), { reason: "INVALID_PATH" });
    await client.create("/closed", null, { acl: [{ perms: Perms.read, scheme: "world", id: "anyone" }] });
    await assert.rejects(client.candidate("/closed").run(String), { reason: "NO_AUTH" });
    await assert.rejects(stand(client, () => client.close()).running, { reason: "CLOSED" });
  });
});
