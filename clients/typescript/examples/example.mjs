import { Client, QuorateError } from "@quorate/client";

const client = Client.fromEnv(); // QUORATE_SERVER, by default 127.0.0.1:7181
await client.create("/config/limit", "100", { parents: true });
const limit = await client.get("/config/limit");
await client.set("/config/limit", "200", { mzxid: limit.stat.mzxid }); // only if it has not changed since
try {
  await client.set("/config/limit", "300", { mzxid: limit.stat.mzxid });
} catch (error) {
  if (!(error instanceof QuorateError && error.reason === "BAD_VERSION")) throw error;
  console.log("changed meanwhile:", error.path);
}
// All or nothing.
await client.transaction([
  { check: "/config/limit", version: 1 },
  { create: "/config/color", data: "red" },
]);
for await (const child of client.children("/config", { data: true })) console.log(child.name, child.text);

// Ephemeral znodes and locks end with their session.
const session = await client.openSession({ timeoutMs: 10_000 });
await session.lock("/locks/report", (lock) => {
  console.log("writing the report with the fencing token", lock.token);
});
await session.lead("/leaders/cron", (leadership) => {
  // `leadership.signal` aborts if leadership is lost before the work is done.
  console.log("leading with the fencing token", leadership.token);
});
await session.close();

const services = client.services("/services");
const offer = await services.register("search", "host-7", "10.0.0.7:80");
const search = await services.follow("search");
console.log("one of", search.all.length, "instances:", search.pick()?.text);
search.close();
await offer.close();

// A copy in memory, which follows all changes.
const cached = await client.cache("/config/limit", { decode: Number });
console.log("the limit is", cached.value);
cached.close();

// Continues without gaps when servers fail.
for await (const event of client.watch("/config", { recursive: true, initial: true })) {
  console.log(event.type, event.path);
  if (event.type === "synced") break; // the present state is complete, and changes would follow
}
await client.delete("/config", { recursive: true });
client.close();
