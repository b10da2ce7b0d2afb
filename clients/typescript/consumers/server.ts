// TypeScript for Node.js, which is only compiled.

import { Client, QuorateError, type Reason } from "@quorate/client";
export { startServer } from "@quorate/client/testing";

export async function lockedVersion(client: Client): Promise<number | Reason> {
  try {
    const session = await client.openSession();
    return await session.lock("/lock", async () => (await client.get("/a")).stat.version);
  } catch (error) {
    if (error instanceof QuorateError) return error.reason;
    throw error;
  }
}
