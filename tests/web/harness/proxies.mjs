// Real proxies with the configurations in conf/proxies, and servers with TLS and tokens behind them.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";

import { directory, freeAddress, PATIENT, Server } from "./processes.mjs";
import { repository } from "./repository.mjs";

/** A CA. Its directory has its certificate `ca.pem`, and `proxy.pem` for the proxies. */
export class Authority {
  constructor(t) {
    this.home = directory(t);
    this.file = join(this.home, "ca.pem");
    this.#create("ca", "-addext", "keyUsage=critical,keyCertSign");
    this.certificate = readFileSync(this.file, "utf8");
    this.issue("proxy");
  }

  /** Returns the path of a file with a certificate for this host name and for 127.0.0.1, and with its key. */
  issue(name) {
    const extensions = [`subjectAltName=DNS:${name},IP:127.0.0.1`, "basicConstraints=CA:FALSE"];
    this.#create(name, "-CA", "ca.pem", "-CAkey", "ca.key", ...extensions.flatMap((text) => ["-addext", text]));
    const [certificate, key] = ["pem", "key"].map((type) => join(this.home, `${name}.${type}`));
    writeFileSync(certificate, readFileSync(key), { flag: "a" });
    return certificate;
  }

  #create(name, ...options) {
    const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", `${name}.key`];
    const request = ["req", "-x509", "-subj", `/CN=${name}`, "-out", `${name}.pem`, ...key, ...options];
    execFileSync("openssl", request, { cwd: this.home, stdio: "pipe" });
  }
}

/** Returns the arguments for each of three members of a new ensemble. */
export async function threeMembers() {
  const ids = ["1", "2", "3"];
  const members = await Promise.all(ids.map(async (id) => `${id}=${await freeAddress()}`));
  return ids.map((id) => ["--server-id", id, "--member", members.join(","), ...PATIENT]);
}

/** Starts a server with the certificate and the key in the file `identity`. */
export function startWithTls(t, identity, args = []) {
  return Server.start(t, { args: ["--tls-cert", identity, "--tls-key", identity, ...args] });
}

/** Starts the proxy for a file in conf/proxies in front of three servers, and returns its origin. */
export async function startProxy(t, file, authority, servers) {
  const addresses = servers.flatMap((server) => [server.http, server.grpc]).map((url) => new URL(url).host);
  const options = { cwd: authority.home, stdio: ["pipe", "pipe", "inherit"] };
  const script = spawn(repository("tests/clients/proxy"), [file, ...addresses], options);
  const ended = once(script, "exit");
  t.after(() => {
    script.stdin.end();
    return ended;
  });
  for await (const address of createInterface({ input: script.stdout })) return `https://${address}`;
  throw new Error(`the proxy for ${file} has not started`);
}
