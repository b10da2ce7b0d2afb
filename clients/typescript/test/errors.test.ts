import assert from "node:assert/strict";
import { test } from "node:test";

import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { Code, ConnectError } from "@connectrpc/connect";

import { errorOfStatus, QuorateError, type Reason } from "../src/errors.js";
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

test("a malformed status in gRPC-Web leaves a write in doubt", async (context) => {
  new Clock(context);
  const details = "grpc-status-details-bin";
  const cases: Record<string, [Reason, Record<string, string>]> = {
    // The Connect library replaces this status with `DataLoss`.
    "details that are not base64": ["PROTOCOL", { "grpc-status": "14", [details]: "!" }],
    "invalid details": ["PROTOCOL", { "grpc-status": "14", [details]: "////" }],
    "details without a code": ["CONNECTION_LOST", { "grpc-status": "14", [details]: "EgF4" }],
    "details with the code 7": ["CONNECTION_LOST", { "grpc-status": "14", [details]: "CAc" }],
    "details with the code 99": ["CONNECTION_LOST", { "grpc-status": "99", [details]: "CGM" }],
    "status that is no number": ["CONNECTION_LOST", { "grpc-status": "7x" }],
    "invalid message": ["CONNECTION_LOST", { "grpc-status": "7", "grpc-message": "100%" }],
  };
  let response: Response;
  context.mock.method(globalThis, "fetch", async () => response);
  for (const [name, [reason, fields]] of Object.entries(cases)) {
    const text = Object.entries(fields)
      .map(([field, value]) => `${field}: ${value}\r\n`)
      .join("");
    const trailers = Buffer.concat([Buffer.of(0x80, 0, 0, 0, text.length), Buffer.from(text)]);
    const responses = { headers: new Response("", { headers: fields }), trailers: new Response(trailers) };
    for (const [place, next] of Object.entries(responses)) {
      await context.test(`${name}, in the ${place}`, async (context) => {
        response = next;
        const client = new WebClient("http://server.test:1");
        context.after(() => client.close());
        // Too short for another attempt at a write.
        await assert.rejects(client.create("/a", null, { timeoutMs: 100 }), { reason, maybeApplied: true });
      });
    }
  }
});

test("a malformed detail, or a delay out of range, is ignored", () => {
  const errorWith = (name: string, value: Uint8Array): QuorateError => {
    const failure = status(Code.Unavailable, "UNAVAILABLE");
    failure.details.unshift({ type: `google.rpc.${name}`, value });
    return errorOfStatus(failure, true);
  };
  for (const name of ["ErrorInfo", "RetryInfo"]) {
    assert.deepEqual({ ...errorWith(name, Uint8Array.of(255)) }, { reason: "CONNECTION_LOST", maybeApplied: true });
  }
  for (const seconds of [-1n, 2n ** 63n - 1n]) {
    const info = new BinaryWriter().tag(1, 2).fork().tag(1, 0).int64(seconds).join().finish();
    assert.deepEqual({ ...errorWith("RetryInfo", info) }, { reason: "UNAVAILABLE", maybeApplied: true });
  }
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
