// Real processes of Quorate: servers, ensembles and gateways, each with its own directory. They are stopped at the end
// of the test. If the test has failed, the logs of servers and gateways are printed. A panic or an internal
// error in the standard error of a process fails the file of tests.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

/** The deadline of every wait. It only ends a test that hangs. */
export const TIME_LIMIT_MS = 120_000;

/** Checks a promise of time if the machine is idle. `tests/run --long` finds such tests by their names. */
export function strictlyAtMost(t, what, milliseconds, limit) {
  assert.match(t.name, /^strict/);
  if (process.env.QUORATE_TEST_STRICT) assert.ok(milliseconds <= limit, `${what}: ${milliseconds} ms, over ${limit}`);
}

/** Returns the path of the program under test. */
function findProgram() {
  const path = process.env.QUORATE_BIN;
  if (!path) throw new Error("QUORATE_BIN must name the program to test");
  return path;
}

/** The environment without settings of the program. */
function environment() {
  const others = Object.entries(process.env).filter(([name]) => !name.startsWith("QUORATE_"));
  return { ...Object.fromEntries(others), QUORATE_THREADS: "3", QUORATE_SEGMENT_BYTES: "4MiB" };
}

/** What no process may ever log: a panic or an internal error. */
const FORBIDDEN = /panicked at|ERROR.*(internal error|code="?INTERNAL)/;

/** Fails the file of tests for each forbidden line. An exception would skip the clean-ups that stop other processes. */
function checkLog(log) {
  for (const line of log.split("\n")) {
    if (!FORBIDDEN.test(line)) continue;
    console.error(`a process has logged what must never happen: ${line}`);
    process.exitCode = 1;
  }
}

/** Checks the files `log` and `*.log` in a directory, which a failed start may not have created. */
function checkLogFiles(path) {
  if (!existsSync(path)) return;
  for (const name of readdirSync(path)) {
    if (name === "log" || name.endsWith(".log")) checkLog(readFileSync(join(path, name), "utf8"));
  }
}

/** Runs a command of the program, and returns its output. */
export function quorate(args, options = {}) {
  return execFileSync(findProgram(), args, { env: environment(), encoding: "utf8", ...options }).trim();
}

/** Starts a command of the program, which is killed at the end of the test `t`. */
export function startQuorate(t, args) {
  const child = spawn(findProgram(), args, { env: environment(), stdio: ["ignore", "ignore", "pipe"] });
  createInterface({ input: child.stderr }).on("line", checkLog);
  t.after(() => child.kill("SIGKILL"));
  return child;
}

/** Runs another program and returns its output. A failure includes the output. */
export async function run(program, args, { cwd, env }) {
  const options = { cwd, env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "pipe"] };
  const child = spawn(program, args, options);
  const output = [];
  child.stdout.on("data", (chunk) => output.push(chunk));
  child.stderr.on("data", (chunk) => output.push(chunk));
  const status = await new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  const text = Buffer.concat(output).toString();
  if (status !== 0) throw new Error(`${program} exited with ${status}:\n${text}`);
  return text;
}

/** Returns a new directory, which is removed at the end of the test `t`. */
export function directory(t) {
  const path = mkdtempSync(join(tmpdir(), "quorate-web-"));
  t.after(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

/**
 * Returns the first of `count` ports that no other test gets while this process runs. See
 * tests/processes/harness/ports.rs.
 */
async function freePorts(count) {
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
    if (error.code !== "EADDRINUSE") throw error;
    return freePorts(count);
  }
}

export const freeAddress = async () => `127.0.0.1:${await freePorts(1)}`;

/** A busy machine must not cause elections. */
export const PATIENT = ["--sync-limit-ms", "10000"];

const PRINT_ADDRESSES = ["--print-addresses", "json"];

/** A process that prints the addresses of its listeners. */
class Process {
  #child;
  #log;
  addresses;

  async start(home, args) {
    this.#log = join(home, "log");
    const log = openSync(this.#log, "a");
    const options = { cwd: home, env: environment(), stdio: ["ignore", "pipe", log] };
    this.#child = spawn(findProgram(), args, options);
    const ended = new Promise((_, reject) => {
      this.#child.once("error", reject);
      this.#child.once("exit", (code) => reject(new Error(`the process exited with ${code}:\n${this.log()}`)));
    });
    // An exit matters only until the listeners are open.
    ended.catch(() => {});
    const line = (async () => {
      for await (const line of createInterface({ input: this.#child.stdout })) return line;
    })();
    this.addresses = JSON.parse(await within(Promise.race([line, ended]), "the listeners are open"));
  }

  get pid() {
    return this.#child.pid;
  }

  log() {
    return readFileSync(this.#log, "utf8");
  }

  /** Sends a signal and waits until the process exits. */
  async end(signal) {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const ended = new Promise((resolve) => this.#child.once("exit", resolve));
    this.#child.kill(signal);
    await within(ended, `the process exits after ${signal}`);
  }
}

/** A standalone server or a gateway, which can be killed and restarted at the same HTTP address. */
export class Server {
  #home = mkdtempSync(join(tmpdir(), "quorate-web-"));
  #process;
  #arguments;

  /** Starts a standalone server, which is killed at the end of the test `t`. */
  static async start(t, { args = [] } = {}) {
    const listeners = ["--grpc", await freeAddress(), "--zookeeper", "127.0.0.1:0"];
    return new Server()._start(t, ["serve", "--data-dir", "data", ...listeners, ...args]);
  }

  /** Starts a gateway for the servers at these addresses. */
  static async startGateway(t, servers, { args = [] } = {}) {
    return new Server()._start(t, ["gateway", "--server", servers.join(","), ...args]);
  }

  async _start(t, args) {
    this.#arguments = args;
    t.after(async () => {
      await this.kill();
      if (t.passed === false) console.error(this.#process.log());
      checkLogFiles(this.#home);
      rmSync(this.#home, { recursive: true, force: true });
    });
    await this.#launch(await freeAddress());
    return this;
  }

  async #launch(http) {
    this.#process = new Process();
    await this.#process.start(this.#home, [...this.#arguments, ...PRINT_ADDRESSES, "--http", http]);
  }

  get http() {
    return `http://${this.#process.addresses.http}`;
  }

  get grpc() {
    return `http://${this.#process.addresses.grpc}`;
  }

  log() {
    return this.#process.log();
  }

  /** Sends SIGKILL. */
  async kill() {
    await this.#process?.end("SIGKILL");
  }

  /** Restarts the process with the same data and the same HTTP address. */
  async restart() {
    await this.#launch(this.#process.addresses.http);
  }
}

/** An ensemble of servers on this host. */
export class Ensemble {
  #home = mkdtempSync(join(tmpdir(), "quorate-web-"));
  #process = new Process();

  /** Starts three servers, each with the options in `args`. Only impatient ones take a short silence for a failure. */
  static async start(t, { args = [], isImpatient = false, isSecure = false } = {}) {
    if (!isImpatient) args = [...args, ...PATIENT];
    const ensemble = new Ensemble();
    t.after(async () => {
      // On SIGTERM, this process stops its servers. With SIGKILL, they would continue to run.
      await ensemble.#process.end("SIGTERM");
      checkLogFiles(ensemble.#home);
      checkLogFiles(join(ensemble.#home, "data"));
      rmSync(ensemble.#home, { recursive: true, force: true });
    });
    const port = await freePorts(30);
    const command = [
      "dev-cluster",
      "--servers",
      "3",
      "--data-dir",
      "data",
      `--base-port=${port}`,
      `--zookeeper-port=${port + 3}`,
      ...(isSecure ? ["--secure"] : []),
    ];
    await ensemble.#process.start(ensemble.#home, [...command, ...PRINT_ADDRESSES, "--", ...args]);
    return ensemble;
  }

  /** The path of a file in the command's data directory. */
  file(name) {
    return join(this.#home, "data", name);
  }

  /** The servers, as printed by `--print-addresses json`. */
  get servers() {
    return this.#process.addresses;
  }

  /** Kills a server, and waits until it serves again. Its new pid is not known. */
  async restart(id) {
    const server = this.servers.find((one) => one.server_id === id);
    process.kill(server.pid, "SIGKILL");
    delete server.pid;
    const ask = (probe) => fetch(`http://${server.http}/${probe}`).catch(() => {});
    await until("the server is gone", async () => !(await ask("livez")));
    await until("the server is ready again", async () => {
      // The signal starts only those servers whose end has been noticed.
      process.kill(this.#process.pid, "SIGUSR1");
      return (await ask("readyz"))?.ok;
    });
  }

  /** Sends SIGKILL to the leader. */
  async killLeader() {
    const cluster = await (await fetch(`http://${this.servers[0].http}/v1/cluster`)).json();
    const leader = this.servers.find((server) => server.server_id === cluster.leader_id);
    process.kill(leader.pid, "SIGKILL");
  }
}

/** Returns the value of `promise`, or fails after a time limit. `what` describes the awaited state for the error. */
export async function within(promise, what, milliseconds = TIME_LIMIT_MS) {
  let timer;
  const timeout = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(`timed out waiting until ${what}`)), milliseconds);
  });
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

/** Polls until `condition` returns a truthy value, and returns this value. */
export async function until(what, condition, milliseconds = TIME_LIMIT_MS) {
  const deadline = Date.now() + milliseconds;
  for (;;) {
    const result = await condition();
    if (result) return result;
    if (Date.now() > deadline) throw new Error(`timed out waiting until ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}
