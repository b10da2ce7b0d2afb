// The logs of the gateway and of the server contain the trace of a request.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Server } from "./harness/processes.mjs";

test("gateway and server log the traceparent of a request", async (t) => {
  const server = await Server.start(t, { args: ["--log", "quorate=debug,quorate_gateway=debug"] });
  const traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
  for (const method of ["PUT", "GET"]) {
    const before = server.log().length;
    const response = await fetch(`${server.http}/v1/znodes/app`, { method, headers: { traceparent } });
    assert.ok(response.ok, `${method}: ${response.status}`);
    const lines = server.log().slice(before).split("\n").filter((line) => line.includes(traceparent));
    const logs = lines.map((line) => line.match(/(quorate_gateway|quorate_grpc)::/)?.[1]);
    assert.deepEqual(logs.toSorted(), ["quorate_gateway", "quorate_grpc"], `${method}: ${lines.join("\n")}`);
  }
});
