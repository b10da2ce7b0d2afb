// The script of the test pages, which calls Quorate by gRPC-Web. The tests bundle this file.

import { Code, ConnectError, createClient } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";

import { LockService } from "./generated/quorate/v1/lock_pb.js";
import { WatchKind, WatchService } from "./generated/quorate/v1/watch_pb.js";
import { ZnodeService } from "./generated/quorate/v1/znode_pb.js";

const text = new TextDecoder();

/** Returns functions that call the server at `baseUrl`. Their results can be serialized for the test. */
globalThis.connect = (baseUrl) => {
  const transport = createGrpcWebTransport({ baseUrl });
  const znodes = createClient(ZnodeService, transport);
  const locks = createClient(LockService, transport);
  const watches = createClient(WatchService, transport);

  /** Returns the result of a call, or the name of its status code. */
  async function outcome(call) {
    try {
      return await call;
    } catch (error) {
      return Code[ConnectError.from(error).code];
    }
  }

  return {
    create: (path, data) =>
      outcome(znodes.create({ path, data: new TextEncoder().encode(data) }).then(({ path }) => path)),
    get: (path) => outcome(znodes.get({ path }).then(({ data }) => text.decode(data))),

    /** Takes a lock, tries it again, and releases it. Returns that attempt's status, and what an observer has seen. */
    async lock(path, data) {
      const states = locks.observe({ path })[Symbol.asyncIterator]();
      const nextHolders = async () => (await states.next()).value.holders.map((holder) => text.decode(holder.data));
      const before = await nextHolders();
      const { hold } = await locks.acquire({ path, data: new TextEncoder().encode(data) });
      const during = await nextHolders();
      const again = await outcome(locks.acquire({ path }));
      await locks.release({ hold });
      return { before, during, again, after: await nextHolders() };
    },

    /** Watches a path and its descendants until `count` events have arrived. Calls `started` when the watch starts. */
    async subscribe(path, count, started) {
      const received = [];
      const abort = new AbortController();
      const watch = { watchId: 1n, path, kind: WatchKind.RECURSIVE, withData: true };
      for await (const { items } of watches.subscribe({ watches: [watch] }, { signal: abort.signal })) {
        for (const { item } of items) {
          if (item.case === "created") started();
          if (item.case !== "events") continue;
          received.push(...item.value.events.map((event) => `${event.path} ${text.decode(event.data)}`));
        }
        if (received.length >= count) break;
      }
      abort.abort();
      return received;
    },
  };
};
