import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inspect } from "node:util";

import { withEnvironment } from "../src/environment.js";
import { Client, tokenFile } from "../src/node.js";
import { readTlsOptions } from "../src/tls.js";
import { scratch, setEnvironment } from "./servers.js";

test("options win over variables, a password over a token file, and that over a token", async (t) => {
  const file = join(scratch(t), "file");
  await writeFile(file, "\ufeffme:a:b\r\n");
  const env = { QUORATE_PASSWORD_FILE: file, QUORATE_TOKEN_FILE: file, QUORATE_TOKEN: "abc", QUORATE_CA: "" };
  setEnvironment(t, Object.assign(env, { QUORATE_SERVER: "a:1,https://b:2", QUORATE_TENANT: "red" }));
  const login = { name: "me", password: "a:b" };
  assert.deepEqual(withEnvironment({}), { addresses: ["a:1", "https://b:2"], tenant: "red", tls: undefined, login });
  const own = { addresses: "c:3", tenant: "blue", token: "own", tls: undefined };
  assert.deepEqual(withEnvironment(own), own);
  env.QUORATE_PASSWORD_FILE = "";
  assert.equal(typeof withEnvironment({}).token, "function");
  env.QUORATE_TOKEN_FILE = "";
  assert.equal(withEnvironment({}).token, "abc");
  Object.assign(env, { QUORATE_CA: "missing", QUORATE_CERT: file, QUORATE_KEY: file, QUORATE_SERVER_NAME: "n" });
  assert.deepEqual(withEnvironment({ tls: { ca: "own" } }).tls, { ca: "own", cert: file, key: file, serverName: "n" });
});

test("an error names the variable, and shows no secret", async (t) => {
  const file = join(scratch(t), "file");
  await writeFile(file, "hunter2");
  setEnvironment(t, {});
  const secrets = { TOKEN: "Bearer hunter2", TOKEN_FILE: "hunter2", KEY: "hunter2", PASSWORD_FILE: file };
  for (const [name, value] of Object.entries({ ...secrets, SERVER: "a", TENANT: "a b", CA: "missing", CERT: file })) {
    process.env = { [`QUORATE_${name}`]: value };
    await assert.rejects(
      async () => Client.fromEnv().calls.core.credentials.token(),
      (error: Error) => error.message.includes(`QUORATE_${name}`) && !inspect(error).includes("hunter2"),
    );
  }
});

test("a file with a zero byte is refused, and its content is not shown", async (t) => {
  const file = join(scratch(t), "file");
  setEnvironment(t, { QUORATE_PASSWORD_FILE: file });
  const wide = (text: string) => Buffer.from(text, "utf16le");
  const isRefusal = (error: Error) =>
    error.message.includes("save the file as UTF-8") && !inspect(error).replaceAll("\0", "").includes("hunter2");
  for (const bytes of [wide("me:hunter2"), wide("me:hunter2").swap16(), "me:hunter2\0", wide("\ufeffme:hunter2\0")]) {
    await writeFile(file, bytes);
    assert.throws(() => withEnvironment({}), isRefusal);
    await assert.rejects(async () => tokenFile(file)(), isRefusal);
    await assert.rejects(readTlsOptions({ key: file }), isRefusal);
  }
});

test("a token file can come from Windows, or be a pipe", async (t) => {
  const file = join(scratch(t), "file");
  const text = "\ufeffabc\r\n";
  for (const bytes of ["abc\r\n", text, Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()]) {
    await writeFile(file, bytes);
    assert.equal(await tokenFile(file)(), "abc");
  }
  await writeFile(file, "\ufeff" + "a".repeat(100_000), "utf16le");
  await assert.rejects(async () => tokenFile(file)(), /24 KiB/);
  execFileSync("mkfifo", [`${file}.pipe`]);
  const read = tokenFile(`${file}.pipe`);
  assert.deepEqual(await Promise.all([read(), writeFile(`${file}.pipe`, "abc")]), ["abc", undefined]);
  await assert.rejects(async () => read(), /only once/);
});
