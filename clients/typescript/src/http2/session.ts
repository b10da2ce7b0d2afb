// GrpcSession: streams and unary RPCs on one HTTP/2 session. Only a stream keeps the process running; for calls, the
// timer of their deadlines does.

import type { ClientHttp2Session } from "node:http2";

import { type DescMessage, type DescMethod, type DescMethodStreaming, fromBinary } from "@bufbuild/protobuf";
import type { MessageShape } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";

import type { Attempt } from "../attempt.js";
import { ZnodeService } from "../proto/quorate/v1/znode_pb.js";
import { HEALTH_CHECK_PATH, TransferProgress } from "../transfer-progress.js";
import type { Reply } from "../transport.js";
import { Rpc } from "./rpc.js";

export class GrpcSession {
  readonly transfers = new TransferProgress((timeoutMs) => this.responds(timeoutMs));
  #streams = 0;
  #trees = 0;

  constructor(
    private readonly session: ClientHttp2Session,
    /** Host and port of the server. Node.js would leave out the brackets of an IPv6 address. */
    private readonly authority: string,
  ) {
    session.unref();
  }

  /** Whether new RPCs can begin. */
  get isOpen(): boolean {
    return !this.session.closed && !this.session.destroyed;
  }

  /** Whether a tree is in progress. */
  get carriesTree(): boolean {
    return this.#trees > 0;
  }

  /** Begins an RPC. Throws a `ConnectError` if the session is not open. */
  open({ parent, name }: DescMethod, headers: Record<string, string>): Rpc {
    return new Rpc(this.session, this.authority, `/${parent.typeName}/${name}`, headers, this.transfers);
  }

  /** Sends a health check, and tells whether the other end has responded in time, with any status. */
  async responds(timeoutMs: number): Promise<boolean> {
    let rpc: Rpc;
    try {
      rpc = new Rpc(this.session, this.authority, HEALTH_CHECK_PATH, {}, this.transfers);
    } catch {
      return false;
    }
    let timer: NodeJS.Timeout | undefined;
    const hasResponse = await new Promise<boolean>((resolve) => {
      timer = setTimeout(() => resolve(false), timeoutMs).unref();
      // A reset of the stream is a response, too, unless the whole connection has ended.
      rpc.listen(
        () => undefined,
        () => resolve(this.isOpen || rpc.headers[":status"] !== undefined),
      );
      rpc.requests.write(new Uint8Array());
      rpc.requests.end();
    });
    clearTimeout(timer);
    if (!hasResponse) rpc.cancel();
    return hasResponse;
  }

  /** Sends an attempt as a unary RPC. */
  unary(attempt: Attempt): void {
    const { method } = attempt.call;
    let rpc: Rpc;
    try {
      rpc = this.open(method, attempt.unaryHeaders);
    } catch (status) {
      return attempt.onStatus(status as ConnectError);
    }
    attempt.onSent(performance.now());
    attempt.channel = undefined;
    attempt.withdraw = () => rpc.cancel();
    let reply: object | undefined;
    rpc.listen(
      (message) => (reply ??= decode(method.output, message)),
      (status) => {
        if (reply && !status) attempt.onReply(reply, (reply as Reply).header);
        else attempt.onStatus(status ?? new ConnectError("the reply has no message", Code.Internal));
      },
    );
    rpc.requests.write(attempt.encode());
    rpc.requests.end();
  }

  /** See `Transport.stream`. */
  async stream<I extends DescMessage, O extends DescMessage>(
    method: DescMethodStreaming<I, O>,
    signal: AbortSignal,
    headers: Record<string, string>,
    requests: AsyncIterable<Uint8Array>,
  ): Promise<AsyncIterable<MessageShape<O>>> {
    const rpc = this.open(method, headers);
    const cancel = () => rpc.cancel();
    signal.addEventListener("abort", cancel);
    if (signal.aborted) cancel();
    if (this.#streams++ === 0) this.session.ref();
    const isTree = method.name === ZnodeService.method.streamTree.name;
    if (isTree) this.#trees++;
    rpc.stream.once("close", () => {
      signal.removeEventListener("abort", cancel);
      if (isTree) this.#trees--;
      if (--this.#streams === 0) this.session.unref();
    });
    const send = async () => {
      for await (const request of requests) rpc.requests.write(request);
      rpc.requests.end();
    };
    send().catch((error: Error) => rpc.destroy(error));
    const receive = async function* () {
      for await (const reply of rpc.receive()) yield decode(method.output, reply);
    };
    return receive();
  }
}

function decode<M extends DescMessage>(schema: M, message: Buffer): MessageShape<M> {
  try {
    // Fields of bytes are views of the message, which must not share its memory with other messages.
    return fromBinary(schema, new Uint8Array(message));
  } catch (error) {
    throw ConnectError.from(error, Code.Internal);
  }
}
