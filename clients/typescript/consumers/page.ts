// TypeScript for browsers, which is only compiled.

import { Client } from "@quorate/client/web";

export async function follow(url: string, show: (path: string) => void): Promise<void> {
  for await (const { path } of new Client(url).watch("/a")) show(path);
}
