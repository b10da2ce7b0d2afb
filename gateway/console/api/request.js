// Requests to the HTTP API: credentials, errors, time limits, and reads that never go back in time.

import { fromText, toBase64 } from "../data/bytes.js";
import { Patience } from "./patience.js";

/** The API is beside the console, so a proxy may serve both below any path. */
const BASE = new URL("../../", import.meta.url);
const LINES = "application/x-ndjson";
/** The reads that a server without a quorum can answer from its own state. */
const LOCAL_READS = /^v1\/(znodes|children|acls|stats|history|tree|search|sizes|multi|access-checks)(\/|$)/;

/**
 * @typedef {object} Options
 * @property {string} [method]
 * @property {Record<string, string | number | boolean | string[] | null | undefined>} [query]
 * @property {unknown} [json] The body.
 * @property {Record<string, string>} [headers]
 * @property {number} [workMs] How long the server may work in silence before the usual time limits begin.
 * @property {boolean} [isRead] For a `POST` that changes nothing.
 * @property {boolean} [isAnonymous] Without the token and the tenant.
 * @property {AbortSignal} [signal]
 */

/** A failed request. `code` is that of the API, or `UNREACHABLE`; `kind` is the more specific `name` of the API. */
export class Problem extends Error {
  /** @param {Pick<Api.Problem, "code" | "detail"> & Partial<Api.Problem>} document */
  constructor({ code, detail, name, status = 0, operation, maybe_applied = false, tenants = [] }) {
    super(detail);
    this.code = code;
    this.kind = name;
    this.status = status;
    this.operation = operation;
    this.maybeApplied = maybe_applied;
    this.tenants = tenants;
  }
}

/** @param {unknown} error @param {string[]} codes @returns {error is Problem & { code: string, isKnown: true }} */
export const isProblem = (error, ...codes) => error instanceof Problem && codes.includes(error.code);

/** Whether the banner below the header already tells about this failure. @param {unknown} error */
export const isOutage = (error) =>
  isProblem(error, "UNREACHABLE") || (connection.unready !== undefined && isProblem(error, "UNAVAILABLE"));

/** For `catch`: makes `undefined` of problems with these codes. @param {string[]} codes */
export const ignore =
  (...codes) =>
  (/** @type {unknown} */ error) =>
    isProblem(error, ...codes) ? undefined : Promise.reject(error);

/** What all requests share. */
export const connection = {
  /** @type {string | undefined} The bearer token, which is nowhere else. */
  token: undefined,
  /** @type {string | undefined} `NAME:PASSWORD` for digests in ACLs; only without a token. */
  password: undefined,
  /** @type {string | null} The chosen tenant. */
  tenant: null,
  /** The newest `Quorate-Zxid`: `CLUSTER:ZXID`. A proxy may send the next request to a server that lags. */
  newest: "",
  /** @type {(problem: Problem) => Promise<boolean>} The credentials are refused. Returns whether there are new ones. */
  onRefused: async () => false,
  /** The last request has reached the API. */
  isReached: true,
  /** The number of requests whose answers are late. */
  lateRequests: 0,
  /** @type {string | undefined} Why the server accepts no writes. Reads then get its own state, however old. */
  unready: undefined,
  /** @type {string | undefined} Why the server refuses this page, as it does behind some proxies, and what to set. */
  originRefusal: undefined,
};

const conditions = new EventTarget();

/** @param {Partial<Pick<typeof connection, "isReached" | "lateRequests" | "unready" | "originRefusal">>} condition */
export function setCondition(condition) {
  if (Object.entries(condition).every(([name, value]) => Reflect.get(connection, name) === value)) return;
  Object.assign(connection, condition);
  conditions.dispatchEvent(new Event("change"));
}

/** Calls `listener` after each change by `setCondition`. @param {() => void} listener @param {AbortSignal} signal */
export function onCondition(listener, signal) {
  conditions.addEventListener("change", listener, { signal });
}

/** The header `Authorization` for a password. @param {string} password `NAME:PASSWORD` */
export const basic = (password) => `Basic ${toBase64(fromText(password))}`;

/** Makes later reads show at least this txn. @param {string} zxid */
export function noteZxid(zxid, cluster = connection.newest.split(":")[0]) {
  const [known, newest = "0"] = connection.newest.split(":");
  if (cluster && (cluster !== known || BigInt(zxid) > BigInt(newest))) connection.newest = `${cluster}:${zxid}`;
}

/** Throws a `Problem` unless the response is a success or 304. @param {string} resource @param {Options} [options] */
export async function request(resource, options = {}) {
  const { token, unready } = connection;
  try {
    return await send(resource, options);
  } catch (error) {
    if (isProblem(error, "ZXID_UNKNOWN")) {
      // The ensemble's data was replaced.
      connection.newest = "";
    } else if (isProblem(error, "UNAVAILABLE") && !unready && connection.unready && isLocalRead(resource, options)) {
      // The quorum was lost while the read was waiting.
    } else if (!isProblem(error, "AUTH_FAILED") || error.maybeApplied) {
      throw error;
    } else if (token === connection.token && !(await connection.onRefused(error))) {
      throw error;
    }
    return send(resource, options);
  }
}

/** @param {string} resource @param {Options} options */
function isLocalRead(resource, { method = "GET", isRead = method === "GET" }) {
  return isRead && connection.unready !== undefined && LOCAL_READS.test(resource);
}

/** @param {string} resource @param {Options} options */
async function send(resource, options) {
  const { method = "GET", query = {}, json, headers = {}, isRead = method === "GET", isAnonymous, signal } = options;
  const url = new URL(resource, BASE);
  for (const [name, value] of Object.entries(query)) {
    for (const one of [value ?? []].flat()) url.searchParams.append(name, String(one));
  }
  if (isLocalRead(resource, options)) url.searchParams.set("consistency", "local");
  const all = new Headers({ Accept: "application/json", ...headers });
  if (json !== undefined) all.set("Content-Type", "application/json");
  if (connection.token && !isAnonymous) all.set("Authorization", `Bearer ${connection.token}`);
  if (connection.password && !all.has("Authorization") && !isAnonymous)
    all.set("Authorization", basic(connection.password));
  if (connection.tenant && !isAnonymous) all.set("Quorate-Tenant", encodeURIComponent(connection.tenant));
  if (connection.newest) all.set("Quorate-Min-Zxid", connection.newest);
  const body = json === undefined ? undefined : new TextEncoder().encode(JSON.stringify(json));
  const init = { method, headers: all, body, signal, workMs: options.workMs };
  const response = await fetchInTime(url, init, headers.Accept === LINES).catch(() => signal?.throwIfAborted());
  const isFromApi = response?.headers.get("Content-Type")?.startsWith("application/problem+json");
  const isSuccess = response?.ok || response?.status === 304;
  setCondition({ isReached: response !== undefined && (isFromApi || response.status < 502) });
  if (response && isSuccess) {
    const [cluster, zxid] = response.headers.get("Quorate-Zxid")?.split(":") ?? [];
    if (zxid) noteZxid(zxid, cluster);
    return response;
  }
  if (response && isFromApi) {
    const problem = new Problem(await response.json());
    // Reads that use POST fail, too, and the places that make them would only seem to lack a permission.
    if (problem.code === "ORIGIN_REFUSED") setCondition({ originRefusal: problem.message });
    throw problem;
  }
  const detail = response ? `a proxy has answered with the status ${response.status}` : "the server does not answer";
  const isUnknown = !isRead && (!response || response.status >= 500);
  throw new Problem({ code: "UNREACHABLE", detail, status: response?.status, maybe_applied: isUnknown });
}

/**
 * `fetch` with time limits. The response has arrived completely, unless it is a stream.
 * @param {URL} url @param {RequestInit & { body?: Uint8Array, workMs?: number }} init @param {boolean} wantsStream
 */
async function fetchInTime(url, init, wantsStream) {
  const patience = new Patience((change) => setCondition({ lateRequests: connection.lateRequests + change }));
  const signal = AbortSignal.any([patience.signal, init.signal ?? []].flat());
  // Values stay out of the browser's cache on disk.
  const response = await patience.wait(
    fetch(url, { ...init, signal, cache: "no-store" }),
    init.body?.length,
    init.workMs,
  );
  const reader = response.body?.getReader();
  if (!reader) return response;
  if (wantsStream && response.ok) {
    const stream = new ReadableStream({
      async pull(controller) {
        const { value } = await patience.waitInStream(reader.read());
        if (value) controller.enqueue(value);
        else controller.close();
      },
      cancel: () => reader.cancel(),
    });
    return new Response(stream, response);
  }
  const parts = [];
  for (let part; (part = (await patience.wait(reader.read())).value);) parts.push(part);
  return new Response(parts.length > 0 ? new Blob(parts) : null, response);
}

/** @template T @param {string} resource @param {Options} [options] @returns {Promise<T>} */
export async function requestJson(resource, options) {
  return (await request(resource, options)).json();
}

/**
 * Yields the objects of a response in JSON lines, as many as have arrived together.
 * @template T @param {string} resource @param {Options} options @returns {AsyncGenerator<T[]>}
 */
export async function* requestLines(resource, options) {
  const response = await request(resource, { ...options, headers: { ...options.headers, Accept: LINES } });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  try {
    for (;;) {
      const chunk = await reader?.read().catch(() => options.signal?.throwIfAborted());
      if (!chunk || chunk.done) return;
      const lines = chunk.value.split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop() ?? "";
      yield lines.filter(Boolean).map((line) => JSON.parse(line));
    }
  } finally {
    reader?.cancel().catch(() => {});
  }
}
