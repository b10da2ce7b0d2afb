import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { sign } from "node:crypto";
import { once } from "node:events";
import { readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from "node:net";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import { createServer as createTlsServer } from "node:tls";

import { Client } from "@quorate/client";
import type { TestServer } from "@quorate/client/testing";

import { HAS_IPV6, mockNames } from "../network.js";
import { ignore } from "../peer.js";
import { forward, needsServer, newHome, patient, setEnvironment, splice, startServer, until } from "../servers.js";

const AUTH = `
[issuer.local]
keys = "local.pub"
tenant_claim = "/tenant"
scopes = ["znode:read", "znode:write", "cluster:read", "cluster:admin", "super"]
`;

/** Creates a CA, and a certificate for `localhost` and `::1`. */
const OPENSSL = [
  "req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -addext keyUsage=critical,keyCertSign -keyout ca.key -out ca.pem",
  "req -newkey rsa:2048 -nodes -subj /CN=server -keyout server.key -out server.csr",
  "x509 -req -in server.csr -CA ca.pem -CAkey ca.key -CAcreateserial -extfile names -out server.pem",
];

let server: TestServer | undefined;
/** Directory of keys and certificates. */
let home: string;
/** Address of the server, with TLS. */
let url: string;
/** Path of the CA certificate. */
let ca: string;

// If no test is selected, `after` would not wait for a `before`.
if (!needsServer.skip) {
  home = newHome();
  writeFileSync(join(home, "names"), "subjectAltName=DNS:localhost,IP:::1");
  for (const command of OPENSSL) execFileSync("openssl", command.split(" "), { cwd: home, stdio: "pipe" });
  quorate(home, ["token", "keygen", "local"]);
  writeFileSync(join(home, "auth.toml"), AUTH);
  const args = [`--tls-cert=${home}/server.pem`, `--tls-key=${home}/server.key`, `--auth=${home}/auth.toml`];
  server = await startServer(undefined, { args });
  url = `https://localhost:${server.addresses.grpc.split(":").at(-1)}`;
  ca = join(home, "ca.pem");
}
after(async () => {
  await server?.stop();
  if (home) rmSync(home, { recursive: true });
});

function quorate(cwd: string, args: string[], env = {}): string {
  return execFileSync(process.env.QUORATE_BIN!, args, { cwd, env, encoding: "utf8", stdio: "pipe" }).trim();
}

/** Returns a token for this subject. */
function mint(subject: string, scope = "znode:read,znode:write,cluster:read"): string {
  // With these roles, the token is larger than a frame of HTTP/2.
  const roles = Array<string>(200).fill(`--role=${"r".repeat(80)}`);
  return quorate(home, ["token", "mint", "--key=local.key", "--subject", subject, "--scope", scope, ...roles]);
}

/** Returns a copy of a token that is accepted for 2 to 3 s. Servers allow for 30 s of difference between clocks. */
function expiringSoon(token: string): string {
  const [header, payload] = token.split(".");
  const exp = Math.floor(Date.now() / 1_000) - 27;
  const claims = { ...(JSON.parse(Buffer.from(payload!, "base64url").toString()) as object), iat: exp - 60, exp };
  const signed = `${header}.${Buffer.from(JSON.stringify(claims)).toString("base64url")}`;
  const key = { key: readFileSync(join(home, "local.key")), dsaEncoding: "ieee-p1363" as const };
  return `${signed}.${sign(null, Buffer.from(signed), key).toString("base64url")}`;
}

test("an error of the TLS handshake says what to do", needsServer, async () => {
  const message = async (address: string, tls = {}) => {
    const client = new Client(address, { tls, failFast: true });
    return client.get("/").then(
      () => "no error",
      (error: Error) => error.message,
    );
  };
  assert.match(await message(url), /set `tls.ca`/);
  assert.match(await message(url, { ca: "missing.pem" }), /missing\.pem/);
  assert.match(await message(url.replace("localhost", "127.0.0.1"), { ca }), /set `tls.serverName`/);
  assert.match(await message(url.replace("https", "http")), /write https:/);
});

test("a client authenticates with a token, and replaces a rejected one", needsServer, async () => {
  const tls = { ca: readFileSync(ca, "utf8") };
  await assert.rejects(new Client(url, { tls }).get("/"), { reason: "AUTH_FAILED" });
  const tokens = ["expired", mint("alice")];
  const client = new Client(url, { tls, token: () => tokens.shift()! });
  await client.create("/mine", "secret", { acl: [{ perms: 31, scheme: "jwt", id: "local/alice" }] });
  const watch = client.watch("/mine", { initial: true, data: true });
  const { value: event } = await watch.next();
  assert.ok(event && "text" in event && event.text === "secret");
  client.close();
});

test("a lock and a watch outlive the first token in a file", needsServer, async (context) => {
  const file = join(home, "token");
  const swap = (name: string, token: string) => {
    writeFileSync(join(home, name), token);
    symlinkSync(name, `${file}.new`);
    renameSync(`${file}.new`, file);
  };
  const second = mint("alice");
  const first = expiringSoon(second);
  swap("first", first);
  const tls = { QUORATE_SERVER: server!.addresses.grpc, QUORATE_CA: ca, QUORATE_SERVER_NAME: "localhost" };
  setEnvironment(context, { ...tls, QUORATE_TOKEN_FILE: file });
  using client = Client.fromEnv();
  const { credentials } = client.calls.core;
  for (const change of [() => undefined, () => rmSync(file), () => swap("empty", ""), () => swap("first", first)]) {
    change();
    assert.equal(await credentials.token(Infinity), first);
  }
  // The client keeps the first token until the server rejects it.
  swap("second", second);
  assert.equal(await credentials.token(), first);
  const session = await client.openSession(patient);
  const lock = await session.acquireLock("/rotation");
  const watch = client.watch("/rotated");
  await watch.start();
  const event = watch.next();
  await until(() => credentials.latest() === second);
  await session.transaction([lock.check, { create: "/rotated" }]);
  assert.equal((await event).value?.type, "created");
  await until(() => session.state.endsWith("CONNECTED"));
  assert.equal(lock.signal.aborted, false);
});

test("a password file gives the same identity as on the command line", needsServer, async (context) => {
  const { addresses, client: stranger } = await startServer(context);
  const env = { QUORATE_SERVER: addresses.grpc, QUORATE_PASSWORD_FILE: join(home, "password") };
  writeFileSync(env.QUORATE_PASSWORD_FILE, "\ufeffme:grün: \r\n", "utf16le");
  setEnvironment(context, { ...env, QUORATE_BIN: process.env.QUORATE_BIN });
  using client = Client.fromEnv();
  await client.create("/own", "text", { acl: [{ perms: 31, scheme: "auth", id: "" }] });
  assert.equal((await client.cache("/own")).value, "text");
  assert.equal(quorate(home, ["get", "/own"], env), "text");
  await assert.rejects(stranger.get("/own"), { reason: "NO_AUTH" });
});

test("keys in PKCS #1 and SEC 1 pass a terminator with TLS 1.2", needsServer, async (context) => {
  const plain = await startServer(context);
  const cwd = home;
  const read = (name: string) => readFileSync(join(cwd, name), "utf8");
  for (const generate of ["genrsa -traditional", "ecparam -genkey -name prime256v1"]) {
    for (const command of [`${generate} -out own.key`, "req -x509 -key own.key -subj /CN=alice -out own.pem"]) {
      execFileSync("openssl", command.split(" "), { cwd, stdio: "pipe" });
    }
    const files = { cert: read("server.pem"), key: read("server.key"), ca: read("own.pem") };
    const terminator = createTlsServer({ ...files, maxVersion: "TLSv1.2", ALPNProtocols: ["h2"], requestCert: true });
    terminator.on("secureConnection", (socket) => splice(socket, plain.addresses.grpc));
    await once(terminator.listen(0, "127.0.0.1"), "listening");
    context.after(() => void terminator.close());
    const { port } = terminator.address() as AddressInfo;
    const client = new Client(`https://localhost:${port}`, {
      tls: { ca, cert: read("own.pem"), key: read("own.key") },
    });
    await client.get("/");
    client.close();
  }
});

test("a client notices the reset of a TLS connection while it writes", needsServer, async (context) => {
  let afterNextReply: ((socket: Socket) => void) | undefined;
  const proxy = createTcpServer({ noDelay: true }, (socket) => {
    const onward = connect(Number(new URL(url).port), "127.0.0.1");
    socket.on("error", ignore).on("close", () => onward.destroy());
    socket.pipe(onward).on("error", ignore);
    onward.on("data", (reply) => {
      socket.write(reply);
      afterNextReply?.(socket);
      afterNextReply = undefined;
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  context.after(() => void proxy.close());
  const { port } = proxy.address() as AddressInfo;
  using client = new Client(`https://localhost:${port}`, { tls: { ca }, token: mint("alice") });
  for (let round = 0; round < 5; round++) await client.get("/");

  // One write meets the reset, and the reply that has arrived before the reset causes another write.
  const duringReset = new Promise((resolve) => {
    afterNextReply = (socket) => {
      socket.resetAndDestroy();
      resolve(client.get("/"));
    };
  });
  await Promise.all([duringReset, client.get("/").then(() => client.get("/"))]);
});

test("a client uses the znodes of its tenant", needsServer, async () => {
  const tls = { ca };
  const token = mint("olga", "super,cluster:admin,cluster:read");
  quorate(home, ["tenant", "create", "shop"], { QUORATE_SERVER: url, QUORATE_CA: ca, QUORATE_TOKEN: token });
  const operator = new Client(url, { tls, token });
  const client = new Client(url, { tls, token, tenant: "shop" });
  await client.create("/color", "blue");
  assert.equal((await operator.get("/tenants/shop/color")).text, "blue");
  const session = await client.openSession(patient);
  const lock = (await session.tryLock("/lock"))!;
  await session.transaction([lock.check]);
  assert.equal((await client.leader("/lock"))?.path, lock.path);
  assert.equal((await operator.leader("/tenants/shop/lock"))?.token, lock.token);
  client.close();
  operator.close();
});

test(
  "a client connects with TLS to an IPv6 address",
  { ...needsServer, ...(!HAS_IPV6 && { skip: true }) },
  async (context) => {
    const { port } = await forward(context, server!.addresses.grpc, "::1");
    for (const address of [`[::1]:${port}`, `https://[::1]:${port}/`]) {
      const client = new Client(address, { tls: { ca }, token: mint("alice") });
      await client.get("/");
      client.close();
    }
  },
);

/** Starts an HTTP proxy that connects `inside.test` to the server, and puts it into the environment. */
async function startProxy(context: TestContext): Promise<{ address: string; requests: string[] }> {
  const requests: string[] = [];
  const proxy = createServer().on("connect", ({ url, headers }, socket: Socket) => {
    const credentials = atob(headers["proxy-authorization"]?.replace("Basic ", "") ?? "");
    requests.push(`${url} ${credentials}`);
    if (url !== "inside.test:7181") return socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    splice(socket, server!.addresses.grpc);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  setEnvironment(context, { HTTPS_PROXY: `http://bob:s%40cret@${address}`, no_proxy: "excepted.test" });
  context.after(() => void proxy.close());
  return { address, requests };
}

test("a client uses the HTTP proxy only for a server that it cannot reach directly", needsServer, async (context) => {
  const options = { tls: { ca, serverName: "localhost" }, token: mint("alice"), failFast: true };
  const { address, requests } = await startProxy(context);
  mockNames(context, { localhost: ["127.0.0.1"] });
  const read = async (address: string) => {
    const client = new Client(address, options);
    await client.get("/").finally(() => client.close());
  };
  await read(url);
  await assert.rejects(read("excepted.test:7181"), { message: /: unknown name excepted.test$/ });
  await assert.rejects(read("http://inside.test:7181"), { message: /: unknown name inside.test$/ });
  assert.deepEqual(requests, []);
  await read("inside.test:7181");
  assert.deepEqual(requests, ["inside.test:7181 bob:s@cret"]);
  const problems = `unknown name other.test; through the proxy http://${address} (HTTPS_PROXY): HTTP status 403`;
  const message = `cannot connect to other.test:7181: ${problems}`;
  await assert.rejects(read("other.test:7181"), { reason: "UNREACHABLE", message });
});
