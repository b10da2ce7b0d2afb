// Requests to the HTTP API: credentials, errors, and reads that never go back in time.

/** The API is beside the console, so a proxy may serve both below any path. */
const BASE = new URL("../../", import.meta.url);

/**
 * @typedef {object} Options
 * @property {string} [method]
 * @property {Record<string, string | number | boolean | string[] | null | undefined>} [query]
 * @property {unknown} [json] The body.
 * @property {Record<string, string>} [headers]
 * @property {boolean} [isRead] For a `POST` that changes nothing.
 * @property {AbortSignal} [signal]
 */

/** A failed request. `code` is that of the API, or `UNREACHABLE`; `kind` is the more specific `name` of the API. */
export class Problem extends Error {
  /** @param {Pick<Api.Problem, "code" | "detail"> & Partial<Api.Problem>} document */
  constructor({ code, detail, name, status = 0, operation, maybe_applied = false }) {
    super(detail);
    this.code = code;
    this.kind = name;
    this.status = status;
    this.operation = operation;
    this.maybeApplied = maybe_applied;
  }
}

/** @param {unknown} error @param {string[]} codes @returns {error is Problem & { code: string, isKnown: true }} */
export const isProblem = (error, ...codes) => error instanceof Problem && codes.includes(error.code);

/** For `catch`: makes `undefined` of problems with these codes. @param {string[]} codes */
export const ignore =
  (...codes) =>
  (/** @type {unknown} */ error) =>
    isProblem(error, ...codes) ? undefined : Promise.reject(error);

/** What all requests share. */
export const connection = {
  /** @type {string | undefined} The bearer token, which is nowhere else. */
  token: undefined,
  /** @type {string | null} The chosen tenant. */
  tenant: null,
  /** The newest `Quorate-Zxid`: `CLUSTER:ZXID`. A proxy may send the next request to a server that lags. */
  newest: "",
  /** @type {(problem: Problem) => Promise<boolean>} The credentials are refused. Returns whether there are new ones. */
  onRefused: async () => false,
  /** @type {(isReached: boolean) => void} Tells whether a request has reached the API. */
  onReached: () => {},
};

/** Makes later reads show at least this txn. @param {string} zxid */
export function noteZxid(zxid, cluster = connection.newest.split(":")[0]) {
  const [known, newest = "0"] = connection.newest.split(":");
  if (cluster && (cluster !== known || BigInt(zxid) > BigInt(newest))) connection.newest = `${cluster}:${zxid}`;
}

/** Throws a `Problem` unless the response is a success or 304. @param {string} resource @param {Options} [options] */
export async function request(resource, options = {}) {
  const { token } = connection;
  try {
    return await send(resource, options);
  } catch (error) {
    if (isProblem(error, "ZXID_UNKNOWN")) {
      // The ensemble's data was replaced.
      connection.newest = "";
    } else if (!isProblem(error, "AUTH_FAILED") || error.maybeApplied) {
      throw error;
    } else if (token === connection.token && !(await connection.onRefused(error))) {
      throw error;
    }
    return send(resource, options);
  }
}

/** @param {string} resource @param {Options} options */
async function send(resource, { method = "GET", query = {}, json, headers = {}, isRead = method === "GET", signal }) {
  const url = new URL(resource, BASE);
  for (const [name, value] of Object.entries(query)) {
    for (const one of [value ?? []].flat()) url.searchParams.append(name, String(one));
  }
  const all = new Headers({ Accept: "application/json", ...headers });
  if (json !== undefined) all.set("Content-Type", "application/json");
  if (connection.token) all.set("Authorization", `Bearer ${connection.token}`);
  if (connection.tenant) all.set("Quorate-Tenant", encodeURIComponent(connection.tenant));
  if (connection.newest) all.set("Quorate-Min-Zxid", connection.newest);
  const init = { method, headers: all, body: JSON.stringify(json), signal };
  // Values stay out of the browser's cache on disk.
  const response = await fetch(url, { ...init, cache: "no-store" }).catch(() => signal?.throwIfAborted());
  const isFromApi = response?.headers.get("Content-Type")?.startsWith("application/problem+json");
  const isSuccess = response?.ok || response?.status === 304;
  connection.onReached(response !== undefined && (isFromApi || response.status < 502));
  if (response && isSuccess) {
    const [cluster, zxid] = response.headers.get("Quorate-Zxid")?.split(":") ?? [];
    if (zxid) noteZxid(zxid, cluster);
    return response;
  }
  if (response && isFromApi) throw new Problem(await response.json());
  const detail = response ? `a proxy has answered with the status ${response.status}` : "the server does not answer";
  const isUnknown = !isRead && (!response || response.status >= 500);
  throw new Problem({ code: "UNREACHABLE", detail, status: response?.status, maybe_applied: isUnknown });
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
  const response = await request(resource, { ...options, headers: { Accept: "application/x-ndjson" } });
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
