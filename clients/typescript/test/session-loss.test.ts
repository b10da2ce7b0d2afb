import assert from "node:assert/strict";
import { once } from "node:events";
import { beforeEach, test, type TestContext } from "node:test";

import { Code } from "@connectrpc/connect";

import { sleep } from "../src/abort.js";
import { now } from "../src/clock.js";
import type { QuorateError } from "../src/errors.js";
import type { ClientOptions } from "../src/options.js";
import { SessionService, SessionState } from "../src/proto/quorate/v1/session_pb.js";
import { Contender } from "../src/recipes/contender.js";
import { Lock } from "../src/recipes/lock.js";
import { Session } from "../src/session.js";
import { Clock } from "./clock.js";
import { fakeClient, header, never, status } from "./fake.js";

let clock: Clock;
beforeEach((context) => void (clock = Clock.running(context as TestContext)));

const TIMEOUT_MS = 3_000;
const INTERVAL_MS = TIMEOUT_MS / 3;

const PAUSE = /this process did not run for \d+\.\d s, or its event loop was blocked/;
const SILENCE = "no server answered for 3.0 s";

const warningOf = (cause: string) => `session lost: ${cause} (session 0x2a)`;

/** Returns a session whose first keep-alive is confirmed. `server.reply` answers the later ones. */
async function open(options: ClientOptions = {}) {
  const server = { reply: (): SessionState | Promise<SessionState> => SessionState.ALIVE };
  const warnings: string[] = [];
  const logger = { debug() {}, warn: (message: string) => warnings.push(message) };
  const client = fakeClient(
    (router) =>
      router.service(SessionService, {
        async *keepAlive(requests) {
          for await (const _ of requests) yield { header: header(1n), state: await server.reply() };
        },
        close: () => ({ header: header(1n) }),
      }),
    1,
    { logger, ...options },
  );
  const { core } = client.calls;
  const opened = { credential: { sessionId: 42n, secret: new Uint8Array(16) }, timeoutMs: TIMEOUT_MS };
  const session = new Session(core, opened, now() + TIMEOUT_MS);
  await sleep(10);
  return { core, server, session, warnings };
}

/** Waits for the loss, and returns the error that the session's locks get. */
async function lossOf({ lost }: Session): Promise<QuorateError> {
  if (!lost.aborted) await once(lost, "abort");
  return lost.reason as QuorateError;
}

async function recoveryOf(session: Session): Promise<void> {
  for await (const state of session.states()) if (state === "RECONNECTED") return;
}

test("a loss says once that no server answered", async () => {
  const { server, session, warnings } = await open();
  server.reply = () => never;
  const error = await lossOf(session);
  assert.equal(error.reason, "SESSION_EXPIRED");
  assert.equal(error.message, `the session may have expired: ${SILENCE}`);
  await sleep(TIMEOUT_MS);
  server.reply = () => SessionState.EXPIRED;
  await once(session.ended, "abort");
  assert.deepEqual(warnings, [warningOf(SILENCE)]);
});

test("a loss says that a server refused", async () => {
  for (const refusal of [status(Code.Unavailable, "UNAVAILABLE"), status(Code.Unauthenticated, "AUTH_FAILED")]) {
    const { core, server, session, warnings } = await open();
    server.reply = () => Promise.reject(refusal);
    const cause = "a server refused its keep-alives for 3.0 s: what failed";
    assert.equal((await lossOf(session)).message, `the session may have expired: ${cause}`);
    assert.deepEqual(warnings, [warningOf(cause)]);
    core.close();
  }
});

test("a refused token is the cause while the keep-alive still waits for another token", async () => {
  const { core, server, session } = await open({ token: () => "expired" });
  core.credentials.replacement = () => never;
  server.reply = () => Promise.reject(status(Code.Unauthenticated, "AUTH_FAILED"));
  assert.match((await lossOf(session)).message, /a server refused its keep-alives for 3\.0 s: what failed$/);
});

test("a loss says that the process did not run", async () => {
  for (const pause of ["block", "suspendMachine"] as const) {
    const { core, server, session, warnings } = await open();
    server.reply = () => never;
    clock[pause](2 * TIMEOUT_MS);
    const { message } = await lossOf(session);
    assert.match(message, PAUSE);
    assert.deepEqual(warnings, [warningOf(PAUSE.exec(message)![0])]);
    core.close();
  }
});

test("each way to ask notices a pause before any timer expires", async () => {
  const questions: ((session: Session, signal: AbortSignal) => void)[] = [
    (session) => assert.equal(session.state, "LOST"),
    (_, signal) => assert.ok(signal.aborted),
    (_, signal) => assert.match((signal.reason as QuorateError).message, PAUSE),
    (_, signal) => assert.throws(() => signal.throwIfAborted(), { reason: "SESSION_EXPIRED" }),
    (_, signal) => assert.ok(AbortSignal.any([signal]).aborted),
  ];
  for (const ask of questions) {
    const { core, session } = await open();
    const { signal } = new Lock(session, new Contender(session, "/lock"), "/lock/a", 1n, false);
    assert.ok(!signal.aborted);
    clock.suspendMachine(2 * TIMEOUT_MS);
    ask(session, signal);
    core.close();
  }
});

test("the pause is the cause if a server reports the expiry before any timer expires", async () => {
  const { server, session, warnings } = await open();
  server.reply = () => {
    clock.suspendMachine(2 * TIMEOUT_MS);
    return SessionState.EXPIRED;
  };
  const { reason, message } = await lossOf(session);
  assert.equal(reason, "SESSION_EXPIRED");
  assert.match(message, /^the session has expired: this process did not run for /);
  assert.deepEqual(warnings, [warningOf(PAUSE.exec(message)![0])]);
});

test("the pause is the cause if a lock finds its znode deleted before any timer expires", async () => {
  const { server, session, warnings } = await open();
  server.reply = () => never;
  // The fake server has no watches, so the lock asks whether its znode exists.
  session.exists = async () => void clock.suspendMachine(2 * TIMEOUT_MS);
  const { signal } = new Lock(session, new Contender(session, "/lock"), "/lock/a", 1n, false);
  await once(signal, "abort");
  const { reason, path, message } = signal.reason as QuorateError;
  assert.deepEqual([reason, path], ["NO_NODE", "/lock/a"]);
  assert.match(message, /^the znode of the lock was deleted: this process did not run for /);
  await lossOf(session);
  assert.deepEqual(warnings, [warningOf(PAUSE.exec(message)![0])]);
});

test("a reply that has waited for the end of a pause does not erase the pause", async () => {
  const { server, session } = await open();
  server.reply = () => {
    server.reply = () => never;
    clock.suspendMachine(TIMEOUT_MS - 100);
    return SessionState.ALIVE;
  };
  assert.match((await lossOf(session)).message, PAUSE);
});

test("each loss has its own warning and its own cause", async () => {
  const { server, session, warnings } = await open();
  server.reply = () => Promise.reject(status(Code.Unavailable, "UNAVAILABLE"));
  await sleep(INTERVAL_MS + 100);
  clock.suspendMachine(2 * TIMEOUT_MS);
  await lossOf(session);
  server.reply = () => SessionState.ALIVE;
  await recoveryOf(session);
  server.reply = () => never;
  await lossOf(session);
  assert.match(warnings[0]!, PAUSE);
  assert.deepEqual(warnings.slice(1), [warningOf(SILENCE)]);
});

test("a loss says that a server reported the end", async () => {
  const { server, session, warnings } = await open();
  server.reply = () => SessionState.CLOSED;
  assert.equal((await lossOf(session)).message, "the session has ended: open another one");
  await sleep(2 * TIMEOUT_MS);
  assert.deepEqual(warnings, [warningOf("a server reported that it has ended")]);
});

test("without a logger, the warning goes to the console", async (context) => {
  const warn = context.mock.method(console, "warn", () => undefined);
  const { server, session } = await open({ logger: undefined });
  server.reply = () => never;
  await lossOf(session);
  assert.deepEqual(warn.mock.calls[0]?.arguments, [warningOf(SILENCE)]);
});

test("closing the session or the client logs nothing, and leaves no timer", async () => {
  const first = await open();
  const second = await open();
  await first.session.close();
  first.core.close();
  second.core.close();
  await sleep(2 * TIMEOUT_MS);
  assert.deepEqual([...first.warnings, ...second.warnings], []);
  assert.equal(clock.timers, 0);
});
