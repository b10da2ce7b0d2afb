// A program that uses only the generated client: it creates, reads, writes and deletes a znode, and receives these
// changes by long polls.

import { createClient } from "./generated/client/index.ts";
import {
  createZnode, deleteZnode, getZnode, listChildren, multi, putZnode, watch,
} from "./generated/sdk.gen.ts";
import type { Event, Problem, Told as EventOrMark, Written, Znode } from "./generated/types.gen.ts";

/** The results that the test checks. */
export interface Report {
  created: string;
  read: Znode;
  children: string[];
  conflict: Problem;
  resultCount: number;
  events: string[];
}

/** Runs all requests against the server at `baseUrl`. */
export async function run(baseUrl: string): Promise<Report> {
  const client = createClient({ baseUrl, throwOnError: true });
  const path = "app/config";
  // The first long poll returns no events, only the position at which the next one resumes.
  const started = await watch({ client, query: { path: ["/app"], recursive: true, data: true, wait: "10ms" } });

  const created = await createZnode({
    client,
    throwOnError: true,
    path: { path },
    query: { parents: true },
    body: { data: "blue", encoding: "utf8" },
  });
  const read = await getZnode({ client, path: { path }, headers: { Accept: "application/vnd.quorate+json" } });
  const { stat } = read.data as Znode;
  const written = await putZnode({
    client,
    path: { path },
    headers: { "If-Match": `"${stat.mzxid}"` },
    body: { data: "green", encoding: "utf8" },
  });
  // The entity tag is outdated.
  const conflict = await putZnode({
    client: createClient({ baseUrl }),
    path: { path },
    headers: { "If-Match": `"${stat.mzxid}"` },
    body: { data: "red", encoding: "utf8" },
  });
  const applied = await multi({
    client,
    body: {
      operations: [
        { op: "check", path: "/app/config", version: (written.data as Written).stat.version },
        { op: "create", path: "/app/jobs", data: null },
        { op: "delete", path: "/app/jobs" },
      ],
    },
  });
  const children = await listChildren({
    client,
    throwOnError: true,
    path: { path: "app" },
    query: { with: "stat" },
  });
  await deleteZnode({ client, path: { path } });

  const received: string[] = [];
  for (let from = nextPosition(started.data); !received.includes("deleted /app/config");) {
    const more = await watch({ client, query: { path: ["/app"], recursive: true, data: true, wait: "20s", from } });
    received.push(...changes(more.data).map((event) => [event.type, event.path, event.data].filter(Boolean).join(" ")));
    from = nextPosition(more.data);
  }
  return {
    created: created.data.path,
    read: read.data as Znode,
    children: children.data.children.map((child) => child.name),
    conflict: conflict.error as Problem,
    resultCount: (applied.data as { results: unknown[] }).results.length,
    events: received,
  };
}

/** The response to a long poll. */
interface PollResponse {
  events: EventOrMark[];
  next: string | null;
}

function nextPosition(response: unknown): string {
  const { next } = response as PollResponse;
  if (next === null) throw new Error("the response has no position to resume from");
  return next;
}

function changes(response: unknown): Event[] {
  return (response as PollResponse).events.filter((item): item is Event => "path" in item);
}
