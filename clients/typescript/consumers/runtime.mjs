// Runs in Bun and in Deno: the helper for tests, a session, and an end without a stop of the server.

import assert from "node:assert/strict";

import { startServer } from "@quorate/client/testing";

const server = await startServer();
const session = await server.client.openSession();
assert.ok(await session.lock("/lock", (lock) => lock.token));
await server.stop();

await startServer();
