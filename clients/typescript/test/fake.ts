// Fake servers that run in the same process as the test, without a network.

import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { type Code, ConnectError, type ConnectRouter, createRouterTransport } from "@connectrpc/connect";

import { Calls } from "../src/calls.js";
import { ZnodeClient } from "../src/client.js";
import { ConnectTransport } from "../src/connect-transport.js";
import type { Connection } from "../src/connections.js";
import { Core } from "../src/core.js";
import type { ClientOptions } from "../src/options.js";
import { Role } from "../src/proto/quorate/v1/common_pb.js";
import { RequestIds } from "../src/request-ids.js";
import { TransferProgress } from "../src/transfer-progress.js";
import { openWatch } from "../src/watch.js";

/** Adds the services of a server. All servers have the same. */
type Routes = (router: ConnectRouter) => void;

/** Returns a client of `count` servers. The first `refusals` connection attempts fail. */
export function fakeClient(routes: Routes, count = 1, options: ClientOptions = {}, refusals = 0): ZnodeClient {
  const addresses = Array.from({ length: count }, (_, index) => `127.0.0.1:${index + 1}`);
  const dial = async (address: Connection["address"]): Promise<Connection> => {
    if (refusals-- > 0) throw new Error("refused");
    let isOpen = true;
    return {
      address,
      transport: new ConnectTransport(createRouterTransport(routes)),
      transfers: new TransferProgress(),
      get isOpen() {
        return isOpen;
      },
      close: () => (isOpen = false),
    };
  };
  return new ZnodeClient(
    new Calls(new Core(addresses, options, { dial, openWatch, hasTls: false }), RequestIds.forClient()),
  );
}

/** Returns the header of a reply. */
export function header(zxid: bigint, clusterId = 1n) {
  return { clusterId, serverId: 1, role: Role.LEADING, epoch: 1, zxid };
}

/** Returns a status as a server sends it. */
export function status(
  code: Code,
  reason: string,
  metadata: Record<string, string> = {},
  domain = "quorate",
): ConnectError {
  const info = new BinaryWriter().tag(1, 2).string(reason).tag(2, 2).string(domain);
  for (const [key, value] of Object.entries(metadata)) {
    info.tag(3, 2).bytes(new BinaryWriter().tag(1, 2).string(key).tag(2, 2).string(value).finish());
  }
  // `RetryInfo` with a delay of 0.25 s.
  const retry = new BinaryWriter().tag(1, 2).bytes(new BinaryWriter().tag(2, 0).int32(250_000_000).finish());
  const error = new ConnectError("what failed", code);
  error.details = [
    { type: "google.rpc.ErrorInfo", value: info.finish() },
    { type: "google.rpc.RetryInfo", value: retry.finish() },
  ];
  return error;
}

/** The stat of any znode. */
export const stat = { czxid: 1n, mzxid: 1n };

/** A reply that never arrives. */
export const never = new Promise<never>(() => undefined);
