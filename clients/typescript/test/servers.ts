// What tests of processes need: servers, ensembles, links that break, files and variables.

import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import * as testing from "@quorate/client/testing";

const program = process.env.QUORATE_BIN;

/** The deadline of every test and wait. It only ends a test that hangs. */
const WAIT_MAX_MS = 120_000;

/** Options of a client or a session whose timeout is not the subject. It cannot pass before the deadline. */
export const patient = { timeoutMs: 300_000 };

/** Options of a test that needs a server. */
export const needsServer = {
  skip: program === undefined && "QUORATE_BIN must name the program `quorate`",
  timeout: WAIT_MAX_MS,
};

/** Addresses, id and process of a server of an ensemble. */
export interface Member {
  http: string;
  grpc: string;
  server_id: number;
  pid: number;
}

export interface Ensemble {
  addresses: Member[];
  stop(): Promise<void>;
}

/** Kills the leader of an ensemble. */
export async function killLeader(members: readonly Member[]): Promise<void> {
  const response = await fetch(`http://${members[0]!.http}/v1/cluster`);
  const { leader_id: leader } = (await response.json()) as { leader_id: number };
  process.kill(members.find(({ server_id }) => server_id === leader)!.pid, "SIGKILL");
}

/** Joins a connection with a new one to `address`, until either ends. */
export function splice(socket: Socket, address: string): void {
  const { hostname, port } = new URL(`tcp://${address}`);
  const onward = connect(Number(port), hostname);
  const end = () => [socket, onward].forEach((side) => side.destroy());
  socket.on("error", end).on("close", end).pipe(onward).on("error", end).on("close", end).pipe(socket);
}

/** Forwards connections from a free port of `host` to a server, until the end of the test. Without one, ends them. */
export async function forward(context: TestContext, address: string | undefined, host = "127.0.0.1") {
  const sockets: Socket[] = [];
  const listener = createServer((socket) => {
    sockets.push(socket);
    if (address) splice(socket, address);
    else socket.destroy();
  });
  await once(listener.listen(0, host), "listening");
  context.after(() => void listener.close());
  return {
    port: (listener.address() as AddressInfo).port,
    /** Breaks all connections, and forwards new ones to another server. */
    switchTo(other: string | undefined) {
      address = other;
      for (const socket of sockets) socket.destroy();
    },
  };
}

/**
 * Returns the first of `count` ports that no other test gets while this process runs. See
 * tests/processes/harness/ports.rs.
 */
async function freePorts(count: number): Promise<number> {
  const first = randomInt(20_000, 25_000 - count);
  const reservations = Array.from({ length: count }, () => createSocket("udp4").unref());
  try {
    for (const [index, reservation] of reservations.entries()) {
      await once(reservation.bind(first + index, "127.0.0.1"), "listening");
      const probe = createServer().listen(first + index, "127.0.0.1");
      await once(probe, "listening");
      await once(probe.close(), "close");
    }
    return first;
  } catch (error) {
    for (const reservation of reservations) reservation.close();
    if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    return freePorts(count);
  }
}

export const freeAddress = async () => `127.0.0.1:${await freePorts(1)}`;

export function newHome(): string {
  return mkdtempSync(join(tmpdir(), "quorate-typescript-"));
}

/** Returns a directory that is removed after the test. */
export function scratch(context: TestContext): string {
  const home = newHome();
  context.after(() => rmSync(home, { recursive: true }));
  return home;
}

/** Until the end of the test, these are the only variables. */
export function setEnvironment(context: TestContext, variables: NodeJS.ProcessEnv): void {
  const { env } = process;
  process.env = variables;
  context.after(() => void (process.env = env));
}

/** Waits for a condition that no event announces. */
export async function until(condition: () => unknown): Promise<void> {
  for (const deadline = performance.now() + WAIT_MAX_MS; !(await condition()); await sleep(10)) {
    if (performance.now() > deadline) throw new Error(`still false: ${String(condition)}`);
  }
}

/** What no process may ever log: a panic or an internal error. */
const FORBIDDEN = /panicked at|ERROR.*(internal error|code="?INTERNAL)/;

/** Fails the file of tests for each forbidden line. An exception would skip the clean-ups that stop other processes. */
function checkLog(log: string): void {
  for (const line of log.split("\n")) {
    if (!FORBIDDEN.test(line)) continue;
    console.error(`a process has logged what must never happen: ${line}`);
    process.exitCode = 1;
  }
}

/** Starts a server with a patient client. */
export const startServer: typeof testing.startServer = (context, options) =>
  testing.startServer(context, {
    timeoutMs: WAIT_MAX_MS,
    onLogLine: checkLog,
    ...options,
    client: { ...patient, ...options?.client },
  });

/** Starts three servers. Only impatient ones take a short silence for a failure. */
export async function startEnsemble({ isImpatient = false } = {}): Promise<Ensemble> {
  const port = await freePorts(30);
  const args = ["dev-cluster", "--data-dir", "data", `--base-port=${port}`, `--zookeeper-port=${port + 3}`];
  const home = newHome();
  const log = openSync(join(home, "log"), "a");
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("QUORATE_")));
  env.QUORATE_THREADS = "3";
  env.QUORATE_SEGMENT_BYTES = "4MiB";
  if (!isImpatient) env.QUORATE_SYNC_LIMIT_MS = "10000";
  const options = { cwd: home, env, stdio: ["pipe" as const, "pipe" as const, log] };
  const child = spawn(program!, [...args, "--print-addresses", "json"], options);
  closeSync(log);
  const exit = once(child, "exit");
  const lines = createInterface({ input: child.stdout! })[Symbol.asyncIterator]();
  const { value: line } = (await lines.next()) as IteratorResult<string, undefined>;
  if (line === undefined) throw new Error(`the server has stopped:\n${readFileSync(join(home, "log"), "utf8")}`);
  return {
    addresses: JSON.parse(line) as Member[],
    async stop() {
      child.kill("SIGTERM");
      await exit;
      checkLog(readFileSync(join(home, "log"), "utf8"));
      for (const name of readdirSync(join(home, "data"))) {
        if (name.endsWith(".log")) checkLog(readFileSync(join(home, "data", name), "utf8"));
      }
      rmSync(home, { recursive: true, force: true });
    },
  };
}
