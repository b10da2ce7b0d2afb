// @quorate/client/testing: a real server for a test. It keeps no data, and ends at the latest with this process.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createRequire } from "node:module";
import type { Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";

import { hasReason } from "./errors.js";
import { Client, type NodeClientOptions } from "./node.js";

export interface TestServerOptions {
  /** Further options of `quorate serve`. */
  args?: readonly string[];
  /** Options of the server's `client`, for a server with TLS or tokens. */
  client?: NodeClientOptions;
  /**
   * Leads `Client.fromEnv` and child processes to this server: sets `QUORATE_SERVER`, and removes the variables for
   * TLS, credentials and the tenant. They are not restored, so that a late clean-up cannot reach a real server.
   */
  setEnv?: boolean;
  /** Time limit of the start, and of the stop. Default: 30,000 ms. */
  timeoutMs?: number;
  /** @internal Gets each line of the server's standard error. */
  onLogLine?: (line: string) => void;
}

export interface TestServer extends AsyncDisposable {
  /** Each is `host:port`. */
  readonly addresses: { grpc: string; http: string; zookeeper: string };
  /** A client, which is closed when the server stops. */
  readonly client: Client;
  /** Ends the sessions of all clients, which thereby lose their locks and ephemeral znodes. */
  endSessions(): Promise<void>;
  stop(): Promise<void>;
}

const TIMEOUT_MS = 30_000;

/** An error shows only the end of the server's log, which says why the server has stopped. */
const LOG_LENGTH_MAX = 16 * 1024;

/** Starts a server. With the context of `node:test` or Vitest, it stops after that test; otherwise call `stop`. */
export async function startServer(
  context?: { after(cleanUp: () => Promise<void>): void } | { onTestFinished(cleanUp: () => Promise<void>): void },
  options: TestServerOptions = {},
): Promise<TestServer> {
  const { args = [], timeoutMs = TIMEOUT_MS } = options;
  const child = spawn(program(), ["serve", "--temporary", "--stop-with-stdin", "--print-addresses", "json", ...args]);
  await once(child, "spawn").catch((cause: Error) => {
    throw new Error(`cannot start a server: put \`quorate\` in PATH, or its path in QUORATE_BIN (${cause.message})`);
  });
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (log = (log + text).slice(-LOG_LENGTH_MAX)));
  if (options.onLogLine) createInterface(child.stderr).on("line", options.onLogLine);
  const ended = new Promise<void>((resolve) => child.once("close", () => resolve()));
  const pipes = [child.stdin, child.stdout, child.stderr] as Socket[];
  const kill = () => {
    child.kill("SIGKILL");
    // If the program is a script, its children have the pipes, too.
    for (const pipe of pipes) pipe.destroy();
  };
  const inTime = <T>(waiting: Promise<T>) => {
    const timer = setTimeout(kill, timeoutMs);
    return waiting.finally(() => clearTimeout(timer));
  };
  try {
    const line = await inTime(Promise.race([once(createInterface(child.stdout), "line"), ended]));
    const problem = child.killed ? `was not ready within ${timeoutMs} ms` : "has stopped";
    if (!line) throw new Error(`${program()} ${problem}: check \`args\`\n${log}`);
    const addresses = JSON.parse(line[0] as string) as TestServer["addresses"];
    const client = new Client(addresses.grpc, options.client);
    const stop = () => {
      client.close();
      child.ref();
      child.stdin.destroy();
      return inTime(ended);
    };
    if (context && "onTestFinished" in context) context.onTestFinished(stop);
    else context?.after(stop);
    if (options.setEnv) setEnv(addresses.grpc);
    // A server that nobody stops must not keep the tests running.
    child.unref();
    // In Bun, not all pipes are sockets.
    for (const pipe of pipes as Partial<Socket>[]) pipe.unref?.();
    return { addresses, client, endSessions: () => endSessions(client), stop, [Symbol.asyncDispose]: stop };
  } catch (error) {
    kill();
    throw error;
  }
}

function setEnv(address: string): void {
  process.env.QUORATE_SERVER = address;
  for (const name of ["CA", "CERT", "KEY", "SERVER_NAME", "PASSWORD_FILE", "TOKEN_FILE", "TOKEN", "TENANT"]) {
    delete process.env[`QUORATE_${name}`];
  }
}

function program(): string {
  const { QUORATE_BIN = "" } = process.env;
  if (QUORATE_BIN) return QUORATE_BIN;
  try {
    // The package is a dependency of the project that is tested, not of this library.
    const requireInProject = createRequire(join(process.cwd(), "package.json"));
    return (requireInProject("@quorate/server") as { path: string }).path;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "MODULE_NOT_FOUND") throw error;
    return "quorate";
  }
}

async function endSessions(client: Client): Promise<void> {
  for (const { id } of await client.sessions()) {
    await client.endSession(id).catch((error: unknown) => {
      if (!hasReason(error, "SESSION_EXPIRED")) throw error;
    });
  }
}
