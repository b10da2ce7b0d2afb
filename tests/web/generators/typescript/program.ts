// Uses the types of openapi-typescript through openapi-fetch, without a cast.

import createClient from "openapi-fetch";

import type { paths } from "./quorate.js";

export async function run(baseUrl: string, equal: (actual: unknown, expected: unknown) => void): Promise<void> {
  // openapi-fetch has only the types of the document, so it does not know the media types when it runs.
  const envelope = "application/vnd.quorate+json";
  const headers = { "Content-Type": envelope, Accept: `${envelope}, application/json` };
  const client = createClient<paths>({ baseUrl, headers });

  const params = { path: { path: "config" } };
  const created = await client.POST("/v1/znodes/{path}", { params, body: { data: "grün" } });
  equal(created.data?.stat.data_length, 5);
  equal((await client.GET("/v1/znodes/{path}", { params })).data?.data, "grün");
  const start = await client.GET("/v1/watch", { params: { query: { path: ["/config"], initial: true } } });

  await client.PUT("/v1/znodes/{path}", { params, body: { data: btoa("\xff\x00"), encoding: "base64" } });
  const { data: read } = await client.GET("/v1/znodes/{path}", { params });
  equal([read?.encoding, read?.data, read?.stat.data_length], ["base64", "/wA=", 2]);
  const query = { path: ["/config"], data: true, from: start.data?.next ?? undefined };
  const event = (await client.GET("/v1/watch", { params: { query } })).data?.events[0];
  equal(event?.type === "changed" && event.data, "/wA=");

  const path = { path: "jobs/report" };
  const { data: held, error } = await client.POST("/v1/locks/{path}", { params: { path, query: { wait: "10s" } } });
  if (error) throw new Error(error.detail);
  equal((await client.POST("/v1/locks/{path}", { params: { path } })).error?.name, "LOCK_HELD");
  const check = () => client.POST("/v1/multi", { body: { operations: [held.check] } });
  equal((await check()).data?.results.length, 1);
  await client.DELETE("/v1/locks/{path}", { params: { path, header: { "Quorate-Hold": held.hold } } });
  equal((await check()).error?.code, "NO_NODE");
}
