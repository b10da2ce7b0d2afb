// What tests need besides `startServer`: ensembles, links that break, files and variables.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

const program = process.env.QUORATE_BIN;

/** Options of a test that needs a server. */
export const needsServer = {
  skip: program === undefined && "QUORATE_BIN must name the program `quorate`",
  timeout: 60_000,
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
  for (const deadline = performance.now() + 40_000; !(await condition()); await sleep(10)) {
    if (performance.now() > deadline) throw new Error(`still false: ${String(condition)}`);
  }
}

/** Starts three servers. */
export async function startEnsemble(): Promise<Ensemble> {
  const args = ["dev-cluster", "--data-dir", "data", "--base-port", "0"];
  const home = newHome();
  const log = openSync(join(home, "log"), "a");
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("QUORATE_")));
  env.QUORATE_THREADS = "3";
  env.QUORATE_SEGMENT_BYTES = "4MiB";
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
      rmSync(home, { recursive: true, force: true });
    },
  };
}
