// Uses the client of @hey-api/openapi-ts, without a cast.

import { acquireLock, getLock, getZnode, putZnode, releaseLock, watch } from "./quorate";
import { client } from "./quorate/client.gen";

export async function run(baseUrl: string, equal: (actual: unknown, expected: unknown) => void): Promise<void> {
  client.setConfig({ baseUrl });

  const path = { path: "app/color" };
  await putZnode({ path, query: { parents: true }, body: { data: "grün" } });
  equal((await getZnode({ path })).data?.data, "grün");
  const start = await watch({ query: { path: ["/app/color"], initial: true } });

  await putZnode({ path, body: { data: "/wA=", encoding: "base64" } });
  const { data: read } = await getZnode({ path });
  equal([read?.encoding, read?.data, read?.stat.data_length], ["base64", "/wA=", 2]);
  const query = { path: ["/app/color"], data: true, from: start.data?.next ?? undefined };
  const event = (await watch({ query })).data?.events[0];
  equal(event?.type === "changed" && event.data, "/wA=");

  const lock = { path: { path: "app/lock" } };
  const { data: held, error } = await acquireLock(lock);
  if (error) throw new Error(error.detail);
  equal((await acquireLock(lock)).error?.name, "LOCK_HELD");
  await releaseLock({ ...lock, headers: { "Quorate-Hold": held.hold } });
  equal((await getLock(lock)).data?.holders, []);
}
