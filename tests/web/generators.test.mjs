// Clients that common generators make with their default options, and the programs in `generators/` that use them.
// QUORATE_GENERATORS names the directories there to test.

import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { delimiter, join } from "node:path";
import { test } from "node:test";

import { Ensemble, Server, directory, quorate, run } from "./harness/processes.mjs";
import { repository } from "./harness/repository.mjs";

const here = import.meta.dirname;
const document = repository("openapi/quorate.yaml");
const selected = (process.env.QUORATE_GENERATORS ?? "python typescript ruby").split(" ");

/** Java programs that run for only some seconds are faster with these options. */
const QUICK_JAVA = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];

/** A generator that leaves out a part of the document may still succeed, with only a warning. */
const WARNING = /\b(warn|skip)|⚠|❗/i;

/** Defines the test of a client. `body` gets a directory with the program, and a function that runs commands there. */
function testClient(client, name, body) {
  if (!selected.includes(client)) return;
  test(`${client}: ${name}`, (t) => {
    // The same path each time, so that compilers can use their caches.
    const cwd = join(here, "generated", client);
    rmSync(cwd, { recursive: true, force: true });
    cpSync(join(here, "generators", client), cwd, { recursive: true });
    const PATH = [join(cwd, "venv/bin"), join(here, "node_modules/.bin"), process.env.PATH].join(delimiter);
    const env = { PATH, MAVEN_OPTS: QUICK_JAVA.join(" ") };
    return body(t, (program, ...args) => run(program, args, { cwd, env }), cwd);
  });
}

function openapiGenerator(exec, language) {
  // tests/run puts it there.
  const jar = join(here, "../openapi-generator.jar");
  return exec("java", ...QUICK_JAVA, "-jar", jar, "generate", "-i", document, "-g", language);
}

/** Starts a proxy. Returns its URL, and a list to which it adds the method and path of each successful request. */
async function startRecorder(t, target) {
  const requests = [];
  const proxy = createServer((incoming, outgoing) => {
    const { method, url, headers } = incoming;
    const forwarded = request(target + url, { method, headers }, (response) => {
      if (response.statusCode < 300) requests.push(`${method} ${url.split("?")[0]}`);
      response.pipe(outgoing.writeHead(response.statusCode, response.headers));
    });
    incoming.pipe(forwarded).on("error", () => outgoing.destroy());
  });
  await new Promise((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  t.after(() => proxy.close());
  return { url: `http://127.0.0.1:${proxy.address().port}`, requests };
}

/**
 * Runs a program with the URL of an ensemble, the token of an operator, and a token for the tenant `shop`. Fails unless
 * the program has called each operation successfully, except streams and those with a counterpart below /v1/json.
 */
async function checkAllOperations(t, exec, ...command) {
  const cwd = directory(t);
  const scopes = ["znode:read", "znode:write", "cluster:read", "cluster:admin"];
  const auth = join(cwd, "auth.toml");
  quorate(["token", "keygen", "local"], { cwd });
  const issuer = ["[issuer.local]", 'keys = "local.pub"', 'tenant_claim = "/tenant"'];
  // `dev-cluster` asks its servers for their status without a token.
  writeFileSync(auth, ['anonymous = ["cluster:read"]', ...issuer, `scopes = ${JSON.stringify(scopes)}`].join("\n"));
  const mint = (...args) => quorate(["token", "mint", "--key", "local.key", "--subject", ...args], { cwd });
  const ensemble = await Ensemble.start(t, { args: ["--auth", auth] });
  const server = `http://${ensemble.servers[0].http}`;
  const { url, requests } = await startRecorder(t, server);
  await exec(
    ...command,
    url,
    mint("olga", "--scope", scopes.join()),
    mint("alice", "--tenant", "shop", "--auth", auth),
  );

  const { paths } = await (await fetch(`${server}/openapi.json`)).json();
  const missing = [];
  for (const [path, item] of Object.entries(paths)) {
    for (const [method, { operationId, responses }] of Object.entries(item)) {
      const pattern = new RegExp(`^${method} ${path.replace(/\{\w+\}/g, "[^/]+")}$`, "i");
      const isStream = responses[200]?.content?.["text/event-stream"];
      if (isStream || operationId.endsWith("Negotiated")) continue;
      if (!requests.some((line) => pattern.test(line))) missing.push(operationId);
    }
  }
  assert.deepEqual(missing, [], `add calls of ${missing.join(", ")} to the programs in tests/web/generators`);
}

testClient("python", "the client of openapi-generator calls every operation", async (t, exec) => {
  await openapiGenerator(exec, "python");
  await checkAllOperations(t, exec, "python3", "program.py");
});

testClient("go", "the client of openapi-generator calls every operation", async (t, exec) => {
  await openapiGenerator(exec, "go");
  await exec("go", "build", "-mod=mod", "-buildvcs=false", "-o", "main", "./program");
  await checkAllOperations(t, exec, "./main");
});

testClient("java", "the client of openapi-generator calls every operation", async (t, exec, cwd) => {
  await openapiGenerator(exec, "java");
  await exec("mvn", "--batch-mode", "--quiet", "compile", "dependency:build-classpath", "-Dmdep.outputFile=jars");
  const classes = ["target/classes", readFileSync(join(cwd, "jars"), "utf8")].join(delimiter);
  await checkAllOperations(t, exec, "java", ...QUICK_JAVA, "-cp", classes, "Program.java");
});

testClient("typescript", "the client of openapi-typescript writes, reads, watches and locks", async (t, exec) => {
  assert.doesNotMatch(await exec("openapi-typescript", document, "-o", "quorate.d.ts"), WARNING);
  await exec("tsc", "--strict", "--skipLibCheck", "--module", "nodenext", "defaults.ts", "program.ts");
  const server = await Server.start(t);
  // Programs with openapi-fetch name paths, so the negotiated routes of program.ts have to stay in the document.
  for (const name of ["defaults", "program"]) {
    const program = await import(`./generated/typescript/${name}.js`);
    await program.run(server.http, assert.deepEqual);
  }
});

testClient("hey-api", "the client writes, reads, watches and locks", async (t, exec) => {
  assert.doesNotMatch(await exec("openapi-ts", "-i", document, "-o", "quorate"), WARNING);
  await exec("tsc", "--strict", "--skipLibCheck", "--noEmit", "-m", "preserve", "-t", "es2022", "program.ts");
  await exec("esbuild", "--bundle", "--format=esm", "--outfile=program.js", "program.ts");
  const program = await import("./generated/hey-api/program.js");
  await program.run((await Server.start(t)).http, assert.deepEqual);
});

testClient("openapi-python-client", "the client writes, reads, watches and locks", async (t, exec) => {
  await exec("python3", "-m", "venv", "venv");
  await exec("venv/bin/pip", "install", "--no-compile", "--requirement", "requirements.txt");
  await exec("openapi-python-client", "generate", "--path", document, "--fail-on-warning");
  await exec("env", "PYTHONPATH=quorate-client", "python3", "program.py", (await Server.start(t)).http);
});

testClient("oapi-codegen", "the client writes, reads, watches and locks", async (t, exec) => {
  await exec("go", "build", "-mod=mod", "-buildvcs=false", "-o", "oapi-codegen", "tool");
  const options = ["-generate", "types,client", "-package", "quorate", "-o", "quorate/client.go"];
  assert.equal(await exec("./oapi-codegen", ...options, document), "");
  await exec("go", "run", "-mod=mod", ".", (await Server.start(t)).http);
});

testClient("ruby", "the client of protoc writes, reads, watches and locks", async (t, exec, cwd) => {
  const [, script] = /```sh\n(.*?)```/s.exec(readFileSync(repository("docs/using/generated-clients.md"), "utf8"));
  symlinkSync(repository("proto"), join(cwd, "proto"));
  await exec("sh", "-ec", script);
  await exec("ruby", "-Ilib", "program.rb", new URL((await Server.start(t)).grpc).host);
});

testClient("grpcurl", "the script of the manual describes a method, and calls it", async (t, exec) => {
  await exec("go", "build", "-mod=mod", "-buildvcs=false", "-o", "venv/bin/grpcurl", "tool");
  const server = await Server.start(t);
  const [, script] = /```sh\n(.*?)```/s.exec(readFileSync(repository("docs/reference/grpc.md"), "utf8"));
  const runScript = () => exec("sh", "-ec", script.replaceAll("127.0.0.1:7181", new URL(server.grpc).host));
  await assert.rejects(runScript(), /no such znode/);
  await fetch(`${server.http}/v1/znodes/greeting`, { method: "PUT", body: "hello" });
  assert.match(await runScript(), /rpc Get .*"aGVsbG8="/s);
});
