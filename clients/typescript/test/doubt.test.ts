// Writes whose first attempt is in doubt, and whose second attempt is refused.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Code, ConnectError } from "@connectrpc/connect";

import { ErrorReason } from "../src/proto/quorate/v1/common_pb.js";
import { ZnodeService } from "../src/proto/quorate/v1/znode_pb.js";
import { fakeClient, header, stat, status } from "./fake.js";

/** Returns a handler that throws the errors one after the other, and then returns the reply. */
function inTurn<T>(errors: ConnectError[], reply: T) {
  return () => {
    const error = errors.shift();
    if (error) throw error;
    return { header: header(1n), ...reply };
  };
}

const lost = () => new ConnectError("the connection broke", Code.Unavailable);

test("a failed transaction stays in doubt", async () => {
  const results = [{ result: { case: "error" as const, value: { reason: ErrorReason.NODE_EXISTS } } }];
  const multi = inTurn([lost()], { results });
  const client = fakeClient((router) => router.service(ZnodeService, { multi }));
  for (const maybeApplied of [true, false]) {
    await assert.rejects(client.transaction([{ create: "/a" }]), { reason: "NODE_EXISTS", maybeApplied });
  }
});

test("an update repeats only a write that cannot take effect later", async () => {
  const get = inTurn([status(Code.NotFound, "NO_NODE")], { stat });
  const create = inTurn([lost(), status(Code.AlreadyExists, "NODE_EXISTS")], { stat });
  const setData = inTurn([lost(), status(Code.Aborted, "BAD_VERSION")], { stat });
  const client = fakeClient((router) => router.service(ZnodeService, { get, create, setData }));
  const update = () => client.update("/a", () => "x");
  await assert.rejects(update(), { reason: "NODE_EXISTS", maybeApplied: true });
  await update();
});
