// ZnodeClient: the calls that read and change znodes. It is the base class of the clients for Node.js and for browsers,
// and of sessions.

import type { Calls } from "./calls.js";
import { errorOfMessage, QuorateError } from "./errors.js";
import { checkOperation, checkOptions } from "./option-check.js";
import { OPTIONS } from "./option-names.js";
import type { CallOptions, ReadOptions } from "./options.js";
import { pointOf } from "./point.js";
import { ErrorReason } from "./proto/quorate/v1/common_pb.js";
import { ZnodeService } from "./proto/quorate/v1/znode_pb.js";
import { Cache, type CacheOptions } from "./recipes/cache.js";
import { findLeader, followLeader, type Leader, type Leaders } from "./recipes/leader.js";
import { type Change, update } from "./recipes/update.js";
import * as transaction from "./transaction.js";
import type { AclPrecondition, Created, CreateProperties, Operation, OperationResult } from "./transaction.js";
import type { Precondition, SetConditions, Updated } from "./transaction.js";
import { Watch, type WatchOptions } from "./watch.js";
import { fromWireAcl, fromWireChild, fromWireStat, fromWireTree, fromWireZnode } from "./wire.js";
import type { AclEntry, Child, Data, Stat, TreeZnode, Znode } from "./znode.js";

export interface CreateOptions extends CreateProperties, CallOptions {
  /**
   * Creates missing ancestors, as persistent znodes with null data and, outside of protected subtrees, the same ACL.
   */
  parents?: boolean;
}

export interface SetOptions extends SetConditions, CallOptions {}

export interface DeleteOptions extends Precondition, CallOptions {
  /** Deletes all descendants, too, in one transaction. Not with a precondition. */
  recursive?: boolean;
  /**
   * With `recursive`: fails with `TOO_MANY` if there are more znodes to delete. Default: 0, which stands for the upper
   * limit, 10,000.
   */
  recursiveMax?: number;
}

export interface ChildrenOptions extends ReadOptions {
  /** Includes the stat of each child. */
  stat?: boolean;
  /** Includes the data and the stat of each child. */
  data?: boolean;
}

export interface TreeOptions extends ReadOptions {
  /** Includes the data. */
  data?: boolean;
  /** Includes the ACLs. */
  acl?: boolean;
  /** Maximum depth: 0 for the znode alone, 1 for the znode and its children. Default: no limit. */
  depth?: number;
  /**
   * Reads the tree as it was after all transactions up to and including this zxid. You get the znodes that you could
   * read then and may read now. Not with `atTime`. Default: the present tree.
   *
   * Fails with `NO_NODE` if the znode did not exist then, and with `COMPACTED` if the server's history does not reach
   * back that far.
   */
  atZxid?: bigint;
  /** Like `atZxid`, for the last transaction whose time on the leader's clock is not later than this. */
  atTime?: Date;
}

const { method } = ZnodeService;

export class ZnodeClient {
  /** @internal */
  readonly calls: Calls;

  /** @internal */
  constructor(calls: Calls) {
    this.calls = calls;
  }

  /** Reads a znode. Fails with `NO_NODE` if it does not exist. */
  async get(path: string, options?: ReadOptions): Promise<Znode> {
    checkOptions("get", options, OPTIONS.read);
    return fromWireZnode(path, await this.calls.read(method.get, { path }, options));
  }

  /** Reads up to 4,096 znodes with 1 MiB in all, as of one moment. A znode that does not exist is undefined. */
  async getMany(paths: readonly string[], options?: ReadOptions): Promise<(Znode | undefined)[]> {
    checkOptions("getMany", options, OPTIONS.read);
    const operations = paths.map((path) => ({ operation: { case: "get" as const, value: { path } } }));
    const { results } = await this.calls.read(method.multiRead, { operations }, options);
    return results.map(({ result }, operation) => {
      const hasFailed = result.case === "error" && result.value.reason !== ErrorReason.NO_NODE;
      if (hasFailed) throw errorOfMessage(result.value, { operation });
      return result.case === "get" ? fromWireZnode(paths[operation]!, result.value) : undefined;
    });
  }

  /** Returns the stat of a znode; undefined if the znode does not exist. */
  async exists(path: string, options?: ReadOptions): Promise<Stat | undefined> {
    checkOptions("exists", options, OPTIONS.read);
    const { stat } = await this.calls.read(method.exists, { path }, options);
    return stat && fromWireStat(stat);
  }

  /** Lists the children of a znode, ordered by the bytes of their names. */
  async *children(path: string, options: ChildrenOptions = {}): AsyncGenerator<Child, void, undefined> {
    checkOptions("children", options, OPTIONS.children);
    const { stat: withStat, data: withData } = options;
    for (let after = "", more = true; more;) {
      const page = await this.calls.read(method.listChildren, { path, after, withStat, withData }, options);
      yield* page.children.map(fromWireChild);
      more = page.more && page.children.length > 0;
      after = page.children.at(-1)?.name ?? "";
    }
  }

  /**
   * Reads a znode and its descendants as of one moment, parents before their children. With `atZxid` or `atTime`, that
   * moment is in the past.
   */
  async *tree(path: string, options: TreeOptions = {}): AsyncGenerator<TreeZnode, void, undefined> {
    checkOptions("tree", options, OPTIONS.tree);
    const { data: withData, acl: withAcl, depth: depthMax } = options;
    const at = pointOf(options);
    const request = { path, withData, withAcl, depthMax, at };
    const znodes = this.calls.stream(method.streamTree, request, ({ nodes }) => nodes.map(fromWireTree), options);
    let hasRoot = false;
    for await (const znode of znodes) {
      hasRoot = true;
      yield znode;
    }
    // If the root did not exist then, the stream has to end with `NO_NODE`.
    if (at && !hasRoot) throw new QuorateError("PROTOCOL", "the server has sent a tree without its root");
  }

  /** Counts the descendants of a znode. */
  async count(path: string, options?: ReadOptions): Promise<number> {
    checkOptions("count", options, OPTIONS.read);
    const { count } = await this.calls.read(method.countDescendants, { path }, options);
    return Number(count);
  }

  /** Creates a znode. */
  async create(path: string, data: Data = null, options: CreateOptions = {}): Promise<Created> {
    checkOptions("create", options, OPTIONS.create);
    const request = { ...transaction.createRequest(path, data, options), createParents: options.parents };
    const created = await this.calls.write(method.create, request, options);
    return { path: created.path, stat: fromWireStat(created.stat) };
  }

  /** Replaces the data of a znode. */
  async set(path: string, data: Data, options: SetOptions = {}): Promise<Updated> {
    checkOptions("set", options, OPTIONS.set);
    const request = transaction.setRequest(path, data, options);
    const { stat, created } = await this.calls.write(method.setData, request, options);
    return { stat: fromWireStat(stat), created };
  }

  /**
   * Replaces the data of a znode by the result of `change`, which gets the present znode. Without one, `change` gets
   * undefined, and the znode is created with its missing ancestors. Calls `change` again if another client has changed
   * the znode meanwhile, so no change is lost.
   */
  async update(path: string, change: Change, options: CallOptions = {}): Promise<Stat> {
    checkOptions("update", options, OPTIONS.call);
    return update(this, path, change, options);
  }

  /** Deletes a znode. Returns the number of deleted znodes, which is 1 except with `recursive`. */
  async delete(path: string, options: DeleteOptions = {}): Promise<number> {
    checkOptions("delete", options, OPTIONS.delete);
    const { deleted } = await this.calls.write(method.delete, transaction.deleteRequest(path, options), options);
    return deleted;
  }

  /**
   * Applies up to 4,096 operations, all or none. Later ones see the changes of earlier ones. Returns their results. If
   * an operation fails, throws its error, which has the index of the operation.
   */
  async transaction<const O extends readonly Operation[]>(
    operations: O,
    options?: CallOptions,
  ): Promise<{ -readonly [K in keyof O]: OperationResult<O[K]> }> {
    checkOptions("transaction", options, OPTIONS.call);
    const request = { operations: operations.map(transaction.toWireOperation) };
    for (const operation of operations) checkOperation(operation);
    const { results } = await this.calls.write(method.multi, request, options);
    for (const [operation, { result }] of results.entries()) {
      const hasFailed = result.case === "error" && result.value.reason !== ErrorReason.NOT_APPLIED;
      if (hasFailed) throw errorOfMessage(result.value, { operation, maybeApplied: result.value.maybeApplied });
    }
    return results.map(transaction.fromWireResult) as { -readonly [K in keyof O]: OperationResult<O[K]> };
  }

  /** Reads the ACL of a znode. Digests are masked for callers who may not change it. */
  async getAcl(path: string, options?: ReadOptions): Promise<{ acl: AclEntry[]; stat: Stat }> {
    checkOptions("getAcl", options, OPTIONS.read);
    const { acl, stat } = await this.calls.read(method.getAcl, { path }, options);
    return { acl: fromWireAcl(acl), stat: fromWireStat(stat) };
  }

  /** Replaces the ACL of a znode. */
  async setAcl(path: string, acl: readonly AclEntry[], options: AclPrecondition & CallOptions = {}): Promise<Stat> {
    checkOptions("setAcl", options, OPTIONS.setAcl);
    const { stat } = await this.calls.write(method.setAcl, transaction.setAclRequest(path, acl, options), options);
    return fromWireStat(stat);
  }

  /** Returns the caller's permissions on a znode, and the ACL entries that grant them. */
  async checkAccess(path: string, options?: ReadOptions): Promise<{ perms: number; entries: AclEntry[] }> {
    checkOptions("checkAccess", options, OPTIONS.read);
    const reply = await this.calls.read(method.checkAccess, { path }, options);
    return { perms: reply.perms, entries: fromWireAcl(reply) };
  }

  /** Waits until the server has applied all transactions that were committed before the call. */
  async sync(options?: CallOptions): Promise<void> {
    checkOptions("sync", options, OPTIONS.call);
    await this.calls.read(method.sync, {}, options);
  }

  /** Watches a znode, its children or its tree. */
  watch(path: string, options: WatchOptions = {}): Watch {
    checkOptions("watch", options, OPTIONS.watch);
    return new Watch(this.calls.core, path, options);
  }

  /**
   * Returns who leads the election at `path`; undefined if there is no leader. By default, this read is linearizable.
   */
  async leader(path: string, options: ReadOptions = {}): Promise<Leader | undefined> {
    checkOptions("leader", options, OPTIONS.read);
    return findLeader(this.calls, path, options);
  }

  /**
   * Yields the result of {@link ZnodeClient.leader}, and then each other leader, or undefined when there is none. After
   * the first result, it outlasts all failures, until the loop ends, the signal aborts or the client is closed.
   * A leader can be skipped if it leads only briefly, or while the caller is busy.
   */
  followLeader(path: string, options: { signal?: AbortSignal } = {}): Leaders {
    checkOptions("followLeader", options, OPTIONS.followLeader);
    return followLeader(this.calls, path, options.signal);
  }

  /** Keeps a copy of a znode, its children or its tree in memory. Returns it when it is complete. */
  async cache<T = string>(path: string, options: CacheOptions<T> = {}): Promise<Cache<T>> {
    checkOptions("cache", options, OPTIONS.cache);
    return new Cache(this.calls.core, path, options).start();
  }
}
