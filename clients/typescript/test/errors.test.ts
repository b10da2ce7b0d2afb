import assert from "node:assert/strict";
import { test } from "node:test";

import { Code, ConnectError } from "@connectrpc/connect";

import { errorOfStatus, QuorateError } from "../src/errors.js";
import { Client as WebClient } from "../src/web.js";
import { Clock } from "./clock.js";
import { status } from "./fake.js";

test("a status becomes an error with its details", () => {
  const metadata = { path: "/a", zxid: "0x10", name: "TENANT_THROTTLED" };
  const error = errorOfStatus(status(Code.ResourceExhausted, "THROTTLED", metadata));
  assert.equal(error.message, "what failed");
  assert.deepEqual(
    { ...error },
    {
      reason: "THROTTLED",
      reasonName: "TENANT_THROTTLED",
      path: "/a",
      zxid: 16n,
      retryAfterMs: 250,
      maybeApplied: false,
    },
  );
});

test("a reason that is newer than this client becomes the nearest one", () => {
  const error = errorOfStatus(status(Code.ResourceExhausted, "MEMORY_FULL"));
  assert.deepEqual([error.reason, error.reasonName], ["QUOTA_EXCEEDED", "MEMORY_FULL"]);
});

test("the status of a proxy is classified by its code", () => {
  const codes = [Code.Unavailable, Code.DeadlineExceeded, Code.Canceled, Code.NotFound, Code.ResourceExhausted];
  const reasons = codes.map((code) => errorOfStatus(new ConnectError("from a proxy", code)).reason);
  assert.deepEqual(reasons, ["CONNECTION_LOST", "DEADLINE_EXCEEDED", "DEADLINE_EXCEEDED", "PROTOCOL", "THROTTLED"]);
  assert.equal(errorOfStatus(status(Code.Unavailable, "NO_NODE", {}, "example.org")).reason, "CONNECTION_LOST");
});

test("a response in gRPC-Web that ends within a message counts as a lost connection", async (context) => {
  new Clock(context);
  const headers = { "content-type": "application/grpc-web+proto" };
  const firstOfTwoBytes = Uint8Array.of(0, 0, 0, 0, 2, 8);
  context.mock.method(globalThis, "fetch", async () => new Response(firstOfTwoBytes, { headers }));
  const client = new WebClient("http://server.test:1");
  context.after(() => client.close());
  // Too short for another attempt at a write.
  const write = client.create("/a", null, { timeoutMs: 100 });
  await assert.rejects(write, { reason: "CONNECTION_LOST", maybeApplied: true });
});

test("only a write can be in doubt, and the server's statement decides", () => {
  const isInDoubt = (error: ConnectError) => errorOfStatus(error, true).maybeApplied;
  assert.equal(errorOfStatus(status(Code.Unavailable, "UNAVAILABLE"), false).maybeApplied, false);
  assert.equal(isInDoubt(status(Code.Unavailable, "UNAVAILABLE")), true);
  assert.equal(isInDoubt(status(Code.Unavailable, "UNAVAILABLE", { maybe_applied: "false" })), false);
  assert.equal(isInDoubt(status(Code.Aborted, "BAD_VERSION")), false);
  assert.equal(isInDoubt(status(Code.ResourceExhausted, "THROTTLED")), false);
  assert.equal(isInDoubt(new ConnectError("a busy proxy", Code.ResourceExhausted)), true);
  assert.equal(isInDoubt(new ConnectError("the connection broke", Code.Unavailable)), true);
});

test("the text of an error has its reason and its path", () => {
  const missing = new QuorateError("NO_NODE", "there is no such znode", { path: "/a" });
  assert.equal(String(missing), "QuorateError: NO_NODE /a: there is no such znode");
  assert.equal(missing.message, "there is no such znode");
  const expired = new QuorateError("AUTH_FAILED", "the token has expired", { reasonName: "TOKEN_EXPIRED" });
  assert.equal(String(expired), "QuorateError: TOKEN_EXPIRED: the token has expired");
});
