// Peer: an HTTP/2 server on loopback that a test plays step by step, as a server of Quorate or as a proxy before one.

import { EventEmitter, on, once } from "node:events";
import http2, { type IncomingHttpHeaders, type ServerHttp2Session, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";

import { type DescMessage, fromBinary, type MessageInitShape } from "@bufbuild/protobuf";
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import type { ConnectError } from "@connectrpc/connect";

import { frame, MessageReader } from "../src/http2/framing.js";
import { Client, type NodeClientOptions } from "../src/node.js";
import { ErrorReason } from "../src/proto/quorate/v1/common_pb.js";
import { type ChannelOperation, type ChannelReplySchema } from "../src/proto/quorate/v1/session_pb.js";
import { ChannelRequestSchema, ChannelResponseSchema } from "../src/proto/quorate/v1/session_pb.js";
import { GetResponseSchema, SetDataResponseSchema } from "../src/proto/quorate/v1/znode_pb.js";
import { toBytes } from "../src/wire.js";
import { header, stat } from "./fake.js";

type Reply = MessageInitShape<typeof ChannelReplySchema>;

export const ignore = () => undefined;

/** Returns a message with its prefix. */
export function encode<M extends DescMessage>(schema: M, init: MessageInitShape<M>): Uint8Array {
  return frame(toBytes(schema, init));
}

/** Returns a status as headers or trailers. */
export function trailersOf({ code, rawMessage, details }: ConnectError): Record<string, string> {
  const status = new BinaryWriter();
  for (const { type, value } of details as { type: string; value: Uint8Array }[]) {
    const any = new BinaryWriter().tag(1, 2).string(`type.googleapis.com/${type}`).tag(2, 2).bytes(value);
    status.tag(3, 2).bytes(any.finish());
  }
  const encoded = Buffer.from(status.finish()).toString("base64");
  return { "grpc-status": String(code), "grpc-message": rawMessage, "grpc-status-details-bin": encoded };
}

/** Returns the reply of a server to a probe, a `set` or a `get`. The data of each znode is `channel`. */
export function replyTo({ id, operation }: ChannelOperation): Reply {
  if (!operation.case) return { id, result: { case: "error", value: { reason: ErrorReason.BAD_ARGUMENTS } } };
  if (operation.case === "setData") return { id, result: { case: "setData", value: { stat } } };
  return { id, result: { case: "get", value: { data: Buffer.from("channel"), stat } } };
}

/** The server's end of a Channel. */
export class PeerChannel {
  receivedBytes = 0;
  /** Resolves when the client has ended its requests, or has reset the stream. */
  readonly ended: Promise<void>;
  /** Messages that the test has not taken yet. */
  readonly unread: ChannelOperation[][] = [];
  readonly #arrivals = new EventEmitter();

  constructor(
    readonly stream: ServerHttp2Stream,
    readonly headers: IncomingHttpHeaders,
  ) {
    const reader = new MessageReader();
    stream.on("data", (chunk: Buffer) => {
      this.receivedBytes += chunk.length;
      for (const message of reader.read(chunk)) this.unread.push(fromBinary(ChannelRequestSchema, message).operations);
      this.#arrivals.emit("data");
    });
    this.ended = new Promise((resolve) => stream.once("end", resolve).once("close", resolve));
  }

  /** Returns the operations of the next message. */
  async next(): Promise<ChannelOperation[]> {
    while (this.unread.length === 0) await once(this.#arrivals, "data");
    return this.unread.shift()!;
  }

  /** Answers the next message, and returns its operations. */
  async answer(): Promise<ChannelOperation[]> {
    const operations = await this.next();
    this.send(operations.map(replyTo));
    return operations;
  }

  /** Answers all messages from now on, and ends the stream after the last one. */
  serve(): void {
    const answerUnread = () => this.unread.splice(0).forEach((operations) => this.send(operations.map(replyTo)));
    this.#arrivals.on("data", answerUnread);
    answerUnread();
    void this.ended.then(() => this.end({ "grpc-status": "0" }));
  }

  /** Sends the headers of the response, unless they are sent. */
  respond(headers: Record<string, string> = {}): void {
    if (this.stream.headersSent) return;
    this.stream.respond({ "content-type": "application/grpc", ...headers }, { waitForTrailers: true });
  }

  send(replies: Reply[], zxid = 1n): void {
    if (this.stream.destroyed) return;
    this.respond();
    const items = replies.map((value) => ({ item: { case: "reply" as const, value } }));
    this.stream.write(encode(ChannelResponseSchema, { header: header(zxid), items }));
  }

  end(trailers: Record<string, string>): void {
    if (this.stream.destroyed || this.stream.writableEnded) return;
    this.respond();
    this.stream.on("wantTrailers", () => this.stream.sendTrailers(trailers)).end();
  }
}

export class Peer {
  /** The open connections. */
  readonly sessions = new Set<ServerHttp2Session>();
  /** Numbers of all connections, Channels and unary RPCs so far. */
  readonly counts = { connections: 0, channels: 0, unary: 0 };
  /** If set, gets each Channel in place of {@link Peer.accept}. */
  onChannel?: (channel: PeerChannel) => void;
  /** If set, gets each stream that is no Channel, and has to answer it. */
  onRpc?: (stream: ServerHttp2Stream, path: string) => void;
  readonly #server = http2.createServer({ maxSessionMemory: 100 });
  readonly #opened = new EventEmitter();
  readonly #channels = on(this.#opened, "channel") as AsyncIterator<PeerChannel[], never>;

  private constructor(private readonly context: TestContext) {
    this.#server.on("session", (session) => {
      this.counts.connections++;
      this.sessions.add(session.on("error", ignore).on("close", () => this.sessions.delete(session)));
    });
    this.#server.on("stream", (stream, headers) => this.#onStream(stream.on("error", ignore), headers));
    context.after(() => {
      for (const session of this.sessions) session.destroy();
      this.#server.close();
    });
  }

  /** Starts a peer, which stops at the end of the test. */
  static async start(context: TestContext, host = "127.0.0.1"): Promise<Peer> {
    const peer = new Peer(context);
    await once(peer.#server.listen(0, host), "listening");
    return peer;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Returns a client, which is closed at the end of the test. */
  client(options: NodeClientOptions = {}, address = `127.0.0.1:${this.port}`): Client {
    const client = new Client(address, options);
    this.context.after(() => client.close());
    return client;
  }

  /** Returns the next Channel that a client opens. */
  async accept(): Promise<PeerChannel> {
    return (await this.#channels.next()).value[0]!;
  }

  /** Returns the next Channel, after the reply to its probe. */
  async open(headers: Record<string, string> = {}): Promise<PeerChannel> {
    const channel = await this.accept();
    channel.respond(headers);
    await channel.answer();
    return channel;
  }

  /** Waits until the clients have handled all that was sent, and their reactions have arrived. */
  async settle(): Promise<void> {
    // A ping can overtake data, once in each direction.
    for (let round = 0; round < 3; round++) {
      await setImmediate();
      const open = [...this.sessions].filter(({ destroyed, closed }) => !destroyed && !closed);
      await Promise.all(open.map((session) => new Promise((resolve) => session.ping(resolve))));
    }
  }

  #onStream(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    const path = headers[":path"]!;
    if (path.endsWith("/Channel")) {
      this.counts.channels++;
      const channel = new PeerChannel(stream, headers);
      if (this.onChannel) this.onChannel(channel);
      else this.#opened.emit("channel", channel);
      return;
    }
    if (this.onRpc) return this.onRpc(stream, path);
    this.counts.unary++;
    stream.resume().respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    if (path.endsWith("/Get")) stream.end(encode(GetResponseSchema, { data: Buffer.from("unary"), stat }));
    else stream.end(encode(SetDataResponseSchema, { stat }));
  }
}
