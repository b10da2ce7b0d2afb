// WatchCursor: the position of a watch, and how the watch continues after a failure. No I/O.
//
// Invariant: each change is returned exactly once, in order. Events of the initial state have no order, so a watch
// cannot resume among them: it returns a `reset`, and then the whole initial state again.

import type { MessageInitShape } from "@bufbuild/protobuf";

import { errorOfMessage, hasReason, QuorateError } from "./errors.js";
import type { Freshness } from "./freshness.js";
import { dataJson, hex, type Json, statJson } from "./json.js";
import { Consistency, type ReplyHeader } from "./proto/quorate/v1/common_pb.js";
import {
  type Event,
  EventType,
  type WatchCreateSchema,
  type WatchItem,
  WatchKind,
} from "./proto/quorate/v1/watch_pb.js";
import { isTransient } from "./retry.js";
import type { WatchOptions } from "./watch.js";
import { fromWireStat, toWireEnum } from "./wire.js";
import { type Stat, Znode } from "./znode.js";

/** A change of a znode. `data` is null unless the watch has the option `data`. */
export class ZnodeEvent extends Znode {
  constructor(
    /** In the initial state, `created` says that the znode exists. */
    readonly type: "created" | "changed" | "deleted",
    path: string,
    data: Uint8Array | null,
    /** After the change; for a deletion, the last one. */
    stat: Stat,
    /** Id of the transaction that made the change. */
    readonly zxid: bigint,
    /** Index of the change within the transaction. */
    readonly index: number,
    /** With the option `previousData`, if the server still has it. */
    readonly previousData: Uint8Array | null,
  ) {
    super(path, data, stat);
  }

  override toJSON(): Json {
    const { type, path, zxid, index, stat, data, previousData } = this;
    const previous = previousData ? dataJson(previousData) : undefined;
    return { type, path, zxid: hex(zxid), index, stat: statJson(stat), ...(data && dataJson(data)), previous };
  }
}

/**
 * - `synced`: the initial state is complete.
 * - `reset`: forget all earlier events. The whole present state follows, and then `synced`.
 */
export interface WatchMark {
  readonly type: "synced" | "reset";
  /** The watched znode. */
  readonly path: string;
}

export type WatchEvent = ZnodeEvent | WatchMark;

/** The first item of a watch, which its callers do not see. */
export interface WatchStart {
  readonly type: "started";
  /** All matching changes after this transaction follow. */
  readonly zxid: bigint;
}

/** Position of a change. */
interface Position {
  zxid: bigint;
  index: number;
}

/** Index after all changes of a transaction. */
const END_OF_TXN = 2 ** 32 - 1;

/** @internal */
export class WatchCursor {
  /** Whether a server has started the watch. */
  #hasStarted = false;
  /** All changes up to here were returned. Undefined within the initial state, and before a start without `after`. */
  #position?: Position;
  /** Whether a part of the initial state was returned, but not all. */
  #isWithinInitialState = false;
  /** Timeline of the position. Undefined if the leader had not chosen its id yet. */
  #timelineId?: bigint;
  /** The server's zxid when the watch resumed, until a progress report has ended the replay of missed changes. */
  #replayEndZxid?: bigint;
  /** What the server has said about the caller at the last start. */
  access = { denied: false, callerId: 0n };
  requiresAccess = false;
  /** Whether a start has to work without a quorum. */
  allowsStale = false;
  /** Whether the next request accepts a state of any age. */
  isLocal = false;

  constructor(
    private readonly path: string,
    private readonly options: WatchOptions,
  ) {
    const { after, initial } = options;
    if (after && initial) throw new QuorateError("BAD_ARGUMENTS", "a watch cannot have both `after` and `initial`");
    if (after) this.#position = { zxid: after.zxid, index: after.index ?? END_OF_TXN };
  }

  /** Whether the watch has resumed, and has not yet returned all changes that it has missed. */
  get isReplaying(): boolean {
    if (this.#replayEndZxid === undefined || !this.#position) return false;
    return this.#position.zxid < this.#replayEndZxid;
  }

  /** Returns the request that starts or continues the watch on a server that has applied at least `bound`. */
  request({ bound, defaultConsistency }: Freshness): MessageInitShape<typeof WatchCreateSchema> {
    const { recursive, children, initial, data, previousData, exclude = [], progressIntervalMs } = this.options;
    const position = this.#position;
    const consistency = position || this.allowsStale ? Consistency.SESSION : defaultConsistency;
    const timelineId = position && this.#timelineId;
    // A server that is behind would reject a start above its own zxid.
    const minZxid = bound && position && position.zxid > bound.zxid ? { ...bound, zxid: position.zxid } : bound;
    return {
      watchId: 1n,
      path: this.path,
      kind: recursive ? WatchKind.RECURSIVE : children ? WatchKind.CHILDREN : WatchKind.NODE,
      startZxid: position?.zxid,
      startIndex: position?.index === END_OF_TXN ? undefined : position?.index,
      sendInitial: initial && !position,
      withData: data,
      withPreviousData: previousData,
      exclude: exclude.map((type) => toWireEnum(EventType, type)),
      progressIntervalMs,
      // Only a watch that can start again does so for a token with other roles.
      access: {
        required: this.requiresAccess,
        callerId: initial ? this.access.callerId : 0n,
        wasDenied: this.access.denied,
      },
      options: this.isLocal ? { consistency: Consistency.LOCAL } : { consistency, minZxid, timelineId },
    };
  }

  /**
   * Returns the events of a reply: those of a transaction together, and none for a sign of life. Throws the error with
   * which the server has ended the watch.
   */
  *read({ header, items }: { header?: ReplyHeader; items: WatchItem[] }): Generator<(WatchEvent | WatchStart)[]> {
    for (const { item } of items) {
      // A cancellation can arrive with the header of a later timeline, to which the position does not belong.
      if (item.case !== "canceled") this.#timelineId = header?.timelineId === 0n ? undefined : header?.timelineId;
      switch (item.case) {
        case "created":
          this.access = item.value;
          this.#replayEndZxid = this.#position ? header?.zxid : undefined;
          if (!this.options.initial) this.#position ??= { zxid: item.value.zxid, index: END_OF_TXN };
          yield this.#hasStarted ? [] : [{ type: "started", zxid: item.value.zxid }];
          this.#hasStarted = true;
          break;
        case "events":
          yield item.value.events.filter((event) => this.#acceptIfNew(event)).flatMap(fromWireEvent);
          break;
        case "synced":
          this.#isWithinInitialState = false;
          this.#position = { zxid: item.value.zxid, index: END_OF_TXN };
          yield [{ type: "synced", path: this.path }];
          break;
        case "progress":
          this.#replayEndZxid = undefined;
          if (this.#position) this.#advance({ zxid: item.value.zxid, index: END_OF_TXN });
          yield [];
          break;
        case "canceled": {
          const { error, resumeZxid, compactedZxid } = item.value;
          if (!error) throw new QuorateError("CONNECTION_LOST", "the server ended the watch");
          const failure = errorOfMessage(error, { zxid: compactedZxid });
          // For other reasons, the server may not have sent all changes up to `resumeZxid`.
          if (failure.reason === "LAGGED" && this.#position) this.#advance({ zxid: resumeZxid, index: END_OF_TXN });
          throw failure;
        }
      }
    }
  }

  #acceptIfNew(event: Event): boolean {
    if (this.#position) return this.#advance(event);
    this.#isWithinInitialState = true;
    return true;
  }

  /**
   * Moves the position forward; returns false if it is already there or further. After a resumption, servers may repeat
   * events.
   */
  #advance({ zxid, index }: Position): boolean {
    const last = this.#position;
    if (last && (zxid < last.zxid || (zxid === last.zxid && index <= last.index))) return false;
    this.#position = { zxid, index };
    return true;
  }

  /** Prepares the next request after a failure. Throws the error if the watch cannot continue. */
  recover(error: unknown): WatchMark[] {
    const hasNoHistory = hasReason(error, "COMPACTED", "ZXID_UNKNOWN");
    // After a new ensemble has replaced the data, restarts fail, and are repeated, until `Freshness` gives up the old
    // state.
    const canRestart = hasNoHistory && this.#hasStarted && this.options.initial === true;
    if (!canRestart && !isTransient(error)) throw error;
    const isReset = this.#isWithinInitialState || (canRestart && this.#position !== undefined);
    if (isReset) this.#position = undefined;
    this.#isWithinInitialState = false;
    return isReset ? [{ type: "reset", path: this.path }] : [];
  }
}

const CHANGE_TYPES: Partial<Record<EventType, ZnodeEvent["type"]>> = {
  [EventType.CREATED]: "created",
  [EventType.CHANGED]: "changed",
  [EventType.DELETED]: "deleted",
};

/** Returns no event for a change of a type that is newer than this client. */
function fromWireEvent({ type, path, data, previousData, stat, zxid, index }: Event): ZnodeEvent[] {
  const name = CHANGE_TYPES[type];
  if (!name) return [];
  return [new ZnodeEvent(name, path, data ?? null, fromWireStat(stat), zxid, index, previousData ?? null)];
}
