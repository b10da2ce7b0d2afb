// Uses openapi-fetch without any header, through the routes below /v1/json.

import createClient from "openapi-fetch";

import type { paths } from "./quorate.js";

export async function run(baseUrl: string, equal: (actual: unknown, expected: unknown) => void): Promise<void> {
  const client = createClient<paths>({ baseUrl });

  const path = { path: "app/color" };
  await client.PUT("/v1/json/znodes/{path}", { params: { path, query: { parents: true } }, body: { data: "grün" } });
  equal((await client.GET("/v1/json/znodes/{path}", { params: { path } })).data?.data, "grün");
  const start = await client.GET("/v1/json/watch", { params: { query: { path: ["/app/color"], initial: true } } });

  await client.PUT("/v1/json/znodes/{path}", { params: { path }, body: { data: "/wA=", encoding: "base64" } });
  const { data: read } = await client.GET("/v1/json/znodes/{path}", { params: { path } });
  equal([read?.encoding, read?.data, read?.stat.data_length], ["base64", "/wA=", 2]);
  const query = { path: ["/app/color"], data: true, from: start.data?.next ?? undefined };
  const event = (await client.GET("/v1/json/watch", { params: { query } })).data?.events[0];
  equal(event?.type === "changed" && event.data, "/wA=");

  const params = { path: { path: "app/lock" } };
  const { data: held, error } = await client.POST("/v1/locks/{path}", { params });
  if (error) throw new Error(error.detail);
  equal((await client.POST("/v1/locks/{path}", { params })).error?.name, "LOCK_HELD");
  await client.DELETE("/v1/locks/{path}", { params: { ...params, header: { "Quorate-Hold": held.hold } } });
  equal((await client.GET("/v1/locks/{path}", { params })).data?.holders, []);
}
