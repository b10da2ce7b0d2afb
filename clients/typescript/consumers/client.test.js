// A test for Jest without configuration. Jest loads modules itself, in a realm with other arrays and errors.

const { Client, QuorateError } = require("@quorate/client");

test("the client calls, watches and locks", async () => {
  const client = new Client(process.env.QUORATE_SERVER);
  try {
    await client.create("/jest", Buffer.from("1"));
    await client.set("/jest", Uint8Array.of(50));
    expect((await client.get("/jest")).data).toEqual(Uint8Array.of(50));
    await expect(client.create("/jest")).rejects.toBeInstanceOf(QuorateError);
    const cache = await client.cache("/jest", { decode: Number });
    expect(cache.value).toBe(2);
    const session = await client.openSession();
    expect(await session.lock("/jest/lock", ({ token }) => token > 0n)).toBe(true);
    await session.close();
  } finally {
    client.close();
  }
}, 60_000);
