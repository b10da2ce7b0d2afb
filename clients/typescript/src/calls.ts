// Calls: turns the requests of a client, or of one of its sessions, into calls with their options.

import type { DescMessage, DescMethodServerStreaming, DescMethodUnary } from "@bufbuild/protobuf";
import type { MessageInitShape, MessageShape } from "@bufbuild/protobuf";

import { runWithin, sleep } from "./abort.js";
import { Call } from "./call.js";
import type { Core } from "./core.js";
import { copyError, QuorateError } from "./errors.js";
import type { State } from "./freshness.js";
import type { CallOptions, ReadOptions } from "./options.js";
import { Consistency } from "./proto/quorate/v1/common_pb.js";
import type { RequestIds } from "./request-ids.js";
import { Retries } from "./retry.js";
import { openStream, type StreamLimits } from "./stream.js";
import type { CallKind, SentOptions, SessionCredential } from "./transport.js";
import { toBytes, toWireEnum } from "./wire.js";

export class Calls {
  constructor(
    readonly core: Core,
    readonly requestIds: RequestIds,
    /** The session that the calls belong to. */
    readonly session?: SessionCredential,
    /** Aborts when the session is closed. */
    readonly sessionClosed?: AbortSignal,
  ) {}

  /** Makes a call that reads. */
  read<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    message: MessageInitShape<I>,
    options: ReadOptions = {},
  ): Promise<MessageShape<O>> {
    const sent = this.readOptions(options);
    const isLocal = sent.consistency === Consistency.LOCAL && !sent.session && !sent.minZxid;
    return this.#make(method, message, isLocal ? "local read" : "read", options, sent);
  }

  /** Makes a call that writes. It takes effect at most once, however often it is sent. */
  write<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    message: MessageInitShape<I>,
    options: CallOptions = {},
  ): Promise<MessageShape<O>> {
    return this.#make(method, message, "write", options, this.writeOptions(), this.requestIds);
  }

  /** Makes a call that opens or closes a session. It can be repeated without a request id. */
  call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    message: MessageInitShape<I>,
    options: CallOptions = {},
  ): Promise<MessageShape<O>> {
    return this.#make(method, message, "write", options);
  }

  async #make<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    init: MessageInitShape<I>,
    kind: CallKind,
    { timeoutMs = this.core.timeoutMs, signal }: CallOptions,
    options?: SentOptions,
    requestIds?: RequestIds,
  ): Promise<MessageShape<O>> {
    const message = toBytes(method.input, init);
    const { core, sessionClosed } = this;
    const plan = { method, kind, message, options, requestIds, timeoutMs, signal, sessionClosed };
    try {
      const reply = (await Call.make(core, plan)) as MessageShape<O>;
      core.freshness.isSynced ||= kind === "write" || options?.consistency === Consistency.LINEARIZABLE;
      return reply;
    } catch (error) {
      throw withCallerInStack(error);
    }
  }

  /** Reads a stream. The time limit and further attempts apply only until the first item arrives. */
  async *stream<I extends DescMessage, O extends DescMessage, T>(
    method: DescMethodServerStreaming<I, O>,
    message: MessageInitShape<I>,
    read: (reply: MessageShape<O>) => Iterable<T>,
    options: ReadOptions & Pick<StreamLimits, "isQuiet" | "isResumable" | "onConnection">,
  ): AsyncGenerator<T, void, undefined> {
    const { core } = this;
    const { timeoutMs = core.timeoutMs, isQuiet, isResumable, onConnection } = options;
    const sent = this.readOptions(options);
    let bound: State | undefined;
    const requests = async function* () {
      if (sent.consistency !== Consistency.LOCAL && !sent.minZxid) bound = core.freshness.newest;
      yield { ...message, options: { ...sent, minZxid: sent.minZxid ?? bound } };
    };
    const isBoundReplaced = () => bound !== undefined && core.freshness.isReplaced(bound);
    const retries = new Retries({ deadline: performance.now() + timeoutMs, failFast: core.failFast, isBoundReplaced });
    const signals = [options.signal, core.closed, this.sessionClosed];
    const open = async (limit: AbortSignal) => {
      const silenceMaxMs = core.stallTimeoutMs;
      const stream = { requests, read, signals: [limit, ...signals], silenceMaxMs, isQuiet, isResumable, onConnection };
      for (;;) {
        try {
          const items = openStream(core, method, stream);
          return { items, first: await items.next() };
        } catch (error) {
          const waitMs = error instanceof QuorateError ? retries.waitMs(error) : undefined;
          if (waitMs === undefined) throw error;
          await sleep(waitMs, limit);
        }
      }
    };
    const limits = { signals, timeoutMs, timeoutError: () => core.timeoutError(timeoutMs) };
    const { items, first } = await runWithin(limits, open).catch((error: unknown) => {
      throw withCallerInStack(error);
    });
    try {
      if (first.done) return;
      yield first.value;
      yield* items;
    } finally {
      await items.return();
    }
  }

  /** Returns the options that all attempts at a read send. */
  protected readOptions({ consistency }: ReadOptions): SentOptions {
    const { defaultConsistency } = this.core.freshness;
    const sent = consistency === undefined ? defaultConsistency : toWireEnum(Consistency, consistency);
    return { consistency: sent, session: this.session };
  }

  /** Returns the options that all attempts at a write send. */
  protected writeOptions(): SentOptions {
    return { session: this.session };
  }
}

/** Errors arise in callbacks of the connection. The stack of a copy includes the functions that wait for the call. */
function withCallerInStack(error: unknown): unknown {
  return error instanceof QuorateError ? copyError(error) : error;
}
