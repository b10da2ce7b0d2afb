// @quorate/client/grpc: lets clients of grpc-js call the instances of a service. No other file imports grpc-js.

import { type ChannelOptions, experimental, type ServiceConfig, status } from "@grpc/grpc-js";

import { sleep } from "./abort.js";
import type { Core } from "./core.js";
import { hasReason, QuorateError } from "./errors.js";
import type { Client } from "./node.js";
import { Cache } from "./recipes/cache.js";
import { type InstanceAddress, parseInstance } from "./recipes/instance-address.js";
import { Backoff, isTransient } from "./retry.js";

/** Time until an empty list takes effect: after an outage, all instances may register anew at once. */
const EMPTY_GRACE_MS = 5_000;

/**
 * Lets channels that are created from now on have targets such as `quorate:///services/search`. They call the children
 * of that znode in turn. Schemes are global in grpc-js, so give a second ensemble another one.
 */
export function registerResolver(client: Client, scheme = "quorate"): void {
  // A range of versions in package.json would also bind programs that do not use this function.
  if (!experimental.statusOrFromValue) throw new QuorateError("UNIMPLEMENTED", "update @grpc/grpc-js to 1.14 or newer");
  experimental.registerResolver(
    scheme,
    class extends Resolver {
      constructor(target: experimental.GrpcUri, listener: experimental.ResolverListener, options: ChannelOptions) {
        if (target.authority) throw new QuorateError("BAD_ARGUMENTS", `write ${scheme}:///PATH, with three slashes`);
        super(client.calls.core, target.path.replace(/^\/?/, "/"), listener, options);
      }
    },
  );
}

/**
 * The configuration of a resolver replaces that of the channel, so it has to include it. grpc-js has checked that JSON,
 * but expects a resolver to parse the timeouts.
 */
function serviceConfigOf(options: ChannelOptions): ServiceConfig {
  const own = JSON.parse(options["grpc.service_config"] ?? "{}") as Partial<ServiceConfig>;
  const methodConfig = (own.methodConfig ?? []).map(({ timeout, ...rest }) => ({
    ...rest,
    timeout: typeof timeout === "string" ? experimental.parseDuration(timeout)! : timeout,
  }));
  return { ...own, methodConfig, loadBalancingConfig: [...(own.loadBalancingConfig ?? []), { round_robin: {} }] };
}

class Resolver implements experimental.Resolver {
  readonly #config: experimental.StatusOr<ServiceConfig>;
  /** Undefined while the channel is idle or closed. */
  #following?: AbortController;
  /** What the channel was told last: the instances, or why there are none. */
  #published?: InstanceAddress[] | string;
  #grace?: ReturnType<typeof setTimeout>;
  /** What the channel is told if the cache stays empty. */
  #fallback: InstanceAddress[] | string = "";
  /** The list from before the channel was idle, until the servers have told a newer one. */
  #beforeIdle?: InstanceAddress[];
  /** Paths of the instances without a valid address. */
  #skipped: string[] = [];

  constructor(
    private readonly core: Core,
    private readonly path: string,
    private readonly listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    this.#config = experimental.statusOrFromValue(serviceConfigOf(options));
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path.slice(path.lastIndexOf("/") + 1).replace(/[^\w.-]/g, "-") || "quorate";
  }

  updateResolution(): void {
    if (!this.#following) void this.#follow((this.#following = new AbortController()).signal);
  }

  /** An idle channel calls this, too, and `updateResolution` for its next call. */
  destroy(): void {
    this.#following?.abort();
    clearTimeout(this.#grace);
    if (Array.isArray(this.#published)) this.#beforeIdle = this.#published;
    this.#following = this.#published = this.#grace = undefined;
  }

  /** A cache gives up only at its start, for example because of a token that is not valid yet. */
  async #follow(signal: AbortSignal): Promise<void> {
    for (let failures = 1; !signal.aborted; failures++) {
      const cache = new Cache<string>(this.core, this.path, { children: true, signal });
      const report = async (changes: AsyncIterable<unknown>) => {
        for await (const _ of changes) if (!signal.aborted) this.#update(cache);
      };
      await Promise.allSettled([cache.start(), report(cache.changes()), report(cache.health.states())]);
      if (this.core.closed.aborted) return;
      await sleep(Backoff.refusal.waitMs(failures), signal).catch(() => undefined);
    }
  }

  #update(cache: Cache): void {
    const addresses = this.#addressesIn(cache);
    if (!cache.health.stale) this.#beforeIdle = undefined;
    if (addresses.length > 0) return this.#publish(addresses);
    const error = (cache.problem as QuorateError | undefined) ?? cache.health.stale?.error;
    this.#fallback = this.#beforeIdle ?? `${this.path}: ${this.#explain(error)}`;
    // The first calls wait for the first reply, also during an election.
    const isUndecided = isTransient(error) && error.reason !== "UNREACHABLE";
    if (!isUndecided && !Array.isArray(this.#published)) return this.#publish(this.#fallback);
    this.#grace ??= setTimeout(() => this.#publish(this.#fallback), EMPTY_GRACE_MS);
  }

  #addressesIn(cache: Cache): InstanceAddress[] {
    const instances = [...cache.znodes].map(([path, { text }]) => ({ path, address: parseInstance(text) }));
    const known = new Set(this.#skipped);
    this.#skipped = instances.filter(({ address }) => address === "invalid").map(({ path }) => path);
    for (const path of this.#skipped) {
      if (!known.has(path)) (this.core.logger ?? console).warn(`skipping ${path}: its data is not host:port`);
    }
    return instances.map(({ address }) => address).filter((address) => typeof address === "object");
  }

  #explain(error: QuorateError | undefined): string {
    const { length, 0: first } = this.#skipped;
    if (!error) return `no instances${first ? `; skipped ${length} whose data is not host:port, as ${first}` : ""}`;
    const { message } = error;
    if (hasReason(error, "NO_AUTH", "AUTH_FAILED")) return `not allowed: ${message}`;
    return isTransient(error) || this.core.closed.aborted ? `Quorate unreachable: ${message}` : message;
  }

  #publish(result: InstanceAddress[] | string): void {
    clearTimeout(this.#grace);
    this.#grace = undefined;
    if (JSON.stringify(result) === JSON.stringify(this.#published)) return;
    this.#published = result;
    const [addresses, details] = typeof result === "string" ? [[], result] : [result, ""];
    const endpoints = addresses.map((address) => ({ addresses: [address] }));
    this.listener(experimental.statusOrFromValue(endpoints), {}, this.#config, details);
    // Round robin ignores an error while it has addresses, and lets calls wait after an empty list alone.
    if (details)
      this.listener(experimental.statusOrFromError({ code: status.UNAVAILABLE, details }), {}, this.#config, "");
  }
}
