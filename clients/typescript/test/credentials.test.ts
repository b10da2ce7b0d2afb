import assert from "node:assert/strict";
import { test } from "node:test";

import { parseAddress } from "../src/address.js";
import { Credentials } from "../src/credentials.js";
import { QuorateError } from "../src/errors.js";
import { never } from "./fake.js";

const address = parseAddress("127.0.0.1:1", false);

const { signal } = new AbortController();

/** Accepts only this token. */
const server = (valid: string) => (headers: Record<string, string>) =>
  headers.authorization === `Bearer ${valid}`
    ? Promise.resolve(headers)
    : Promise.reject(new QuorateError("AUTH_FAILED", "expired"));

test("a call has the token and the tenant", async () => {
  const credentials = new Credentials("\ufeff abc\n", "shop");
  const headers = await credentials.authorize(address, signal, server("abc"));
  assert.deepEqual(headers, { authorization: "Bearer abc", "quorate-tenant": "shop" });
});

test("a rejected token is replaced once", async () => {
  const tokens = ["old", "new", "newer"];
  const credentials = new Credentials(() => tokens.shift()!, undefined);
  await credentials.authorize(address, signal, server("new"));
  assert.equal(await credentials.token(), "new");
  await assert.rejects(credentials.authorize(address, signal, server("other")), { reason: "AUTH_FAILED" });
  assert.deepEqual(tokens, []);
});

test("a token function that returned the rejected token during the call is called again", async (context) => {
  let time = 0;
  context.mock.method(performance, "now", () => time++);
  const tokens = ["old", "old", "new"];
  const credentials = new Credentials(() => tokens.shift()!, undefined);
  const accept = server("new");
  await credentials.authorize(address, signal, async (headers) => {
    if (tokens.length === 2) await credentials.token(Infinity);
    return accept(headers);
  });
  assert.deepEqual(tokens, []);
});

test("a call with an old token does not wait for the next one", async (context) => {
  let time = 0;
  context.mock.method(performance, "now", () => time);
  const results = ["abc", never];
  const credentials = new Credentials(() => results.shift()!, undefined);
  await credentials.authorize(address, signal, server("abc"));
  time = 60_000;
  await credentials.authorize(address, signal, server("abc"));
  assert.deepEqual(results, []);
});

test("a failing token function is called again, and does not replace a token", async () => {
  const results = [new Error("no file"), "abc", new Error("no file")];
  const source = () => {
    const result = results.shift()!;
    if (typeof result === "string") return result;
    throw result;
  };
  const credentials = new Credentials(source, undefined);
  await assert.rejects(credentials.token(), { reason: "AUTH_FAILED", message: /no file/ });
  assert.equal(await credentials.token(), "abc");
  assert.equal(await credentials.token(Infinity), "abc");
  assert.deepEqual(results, []);
});

test("a token is not sent where others can read it", async () => {
  const exposed = parseAddress("10.0.0.1:1", false);
  const call = new Credentials("abc", undefined).authorize(exposed, signal, server("abc"));
  await assert.rejects(call, { reason: "AUTH_FAILED", message: /write https:/ });
});

test("an invalid token or tenant is rejected without showing the token", () => {
  for (const token of ["", "Bearer secret", "secrét", "secret".repeat(5_000)]) {
    assert.throws(
      () => new Credentials(token, undefined),
      ({ message }: Error) => !message.includes("secr"),
    );
  }
  assert.throws(() => new Credentials(undefined, "my shop"), { reason: "BAD_ARGUMENTS" });
});
