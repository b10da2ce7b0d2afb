// A CommonJS program. One of its dependencies may import the other module form of the package.

const assert = require("node:assert/strict");

const { Client, QuorateError } = require("@quorate/client");
const web = require("@quorate/client/web");

async function main() {
  const imported = await import("@quorate/client");
  for (const AnyClient of [Client, web.Client, imported.Client]) {
    const client = new AnyClient(process.env.QUORATE_SERVER);
    const error = await client.get("/missing").catch((error) => error);
    client.close();
    assert.equal(error.reason, "NO_NODE");
    assert.ok(error instanceof QuorateError && error instanceof imported.QuorateError);
  }
  assert.throws(() => require.resolve("@grpc/grpc-js"), "only users of the resolver install grpc-js");
  class OwnError extends QuorateError {}
  assert.ok(new OwnError("CLOSED", "") instanceof OwnError && !(new QuorateError("CLOSED", "") instanceof OwnError));
  assert.ok(!(new Error("") instanceof QuorateError));
}

main();
