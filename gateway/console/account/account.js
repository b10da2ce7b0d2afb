// Who uses the console, and what this caller may do. The servers decide: the console only leaves out buttons.

import { connection, isProblem, requestJson } from "../api/request.js";
import { actionsEnded } from "../ui/actions.js";
import { finishSignIn, forgetProvider, rememberedProvider, renew, signOutUrl, startSignIn } from "./openid.js";

/** @import { Problem } from "../api/request.js" */
/** @import { Grant } from "./openid.js" */

/** A token is renewed this long before it expires, or after half of its time if that is later. */
const RENEW_BEFORE_MS = 60_000;

export const account = {
  /** @type {Api.GatewayInfo} */
  gateway: { version: "", read_only: false, tokens: false, providers: [] },
  /** @type {Api.WhoAmI | undefined} Missing if the servers do not serve this caller. */
  caller: undefined,
  /** @type {unknown} Why they do not. */
  problem: undefined,
  /** Called after each change of the above. */
  onChange: () => {},
};

/** @type {Grant | undefined} What a provider has issued. */
let grant;
/** @type {Grant | undefined} The same, even if the servers refuse it: its user is still signed in at the provider. */
let lastGrant;
/** @type {Promise<boolean> | undefined} */
let renewal;
let renewalTimer = 0;

/** @param {"znode:read" | "znode:write" | "cluster:read" | "cluster:admin" | "tenant:admin" | "super"} scope */
export function hasScope(scope) {
  const { scopes, tenant } = account.caller ?? { scopes: /** @type {string[]} */ ([]), tenant: undefined };
  if (!scopes) return scope !== "super" && scope !== "tenant:admin";
  if (tenant && scope.startsWith("cluster:")) return false;
  const isTenantAdmin = tenant !== undefined && scopes.includes("tenant:admin");
  return scopes.includes(scope) || scopes.includes("super") || (isTenantAdmin && scope.startsWith("znode:"));
}

export const may = {
  write: () => !account.gateway.read_only && hasScope("znode:write"),
  administer: () => !account.gateway.read_only && hasScope("cluster:admin"),
  listSessions: () => hasScope(account.caller?.tenant ? "tenant:admin" : "cluster:read"),
  endSessions: () => !account.gateway.read_only && hasScope(account.caller?.tenant ? "tenant:admin" : "cluster:admin"),
};

/** The name to show for the caller. */
export function callerName() {
  return grant?.name ?? account.caller?.identities.find(({ scheme }) => scheme === "jwt")?.id;
}

/** The user who is signed in at a provider, and which of the provider's tokens the console sends. */
export function providerSession() {
  if (!lastGrant) return undefined;
  const { provider, token, idToken, name } = lastGrant;
  return { provider, name, isIdToken: token === idToken };
}

/** Learns the gateway's settings, and continues a sign-in. Returns `false` if the browser goes to a provider. */
export async function start() {
  account.gateway = await requestJson("v1/gateway");
  connection.onRefused = onRefused;
  try {
    const finished = await finishSignIn(account.gateway.providers);
    if (finished) useGrant(finished);
    // A reload loses the token. The provider still knows the user.
    const provider = !finished && rememberedProvider(account.gateway.providers);
    if (provider) location.assign(await startSignIn(provider));
    return !provider;
  } catch (error) {
    account.problem = error;
    return true;
  }
}

/** Asks the servers who the caller is. */
export async function identify() {
  const hadToken = connection.token !== undefined;
  const { tenant } = connection;
  account.caller = undefined;
  /** @type {[PromiseSettledResult<Api.WhoAmI>]} */
  const [answer] = await Promise.allSettled([requestJson("v1/whoami")]);
  // The answer for the new tenant follows.
  if (tenant !== connection.tenant) return;
  if (answer.status === "fulfilled") {
    account.caller = answer.value;
    if (hadToken) account.problem = undefined;
  } else if (hadToken || !isProblem(answer.reason, "AUTH_FAILED")) {
    // A visitor who has not signed in yet has done nothing wrong.
    account.problem = answer.reason;
  }
  account.onChange();
}

/** @param {string} pasted */
export async function signInWithToken(pasted) {
  // Terminals break long lines, and headers are copied with their scheme.
  const token = pasted.replace(/^\s*(Authorization:\s*)?Bearer\s/i, "").replace(/\s/g, "");
  if (!/^[\w.~+/=-]+$/.test(token)) throw new Error("this is not a token: paste the output of `quorate token mint`");
  await actionsEnded();
  dropToken();
  lastGrant = undefined;
  connection.token = token;
  await identify();
}

export async function signOut() {
  const url = lastGrant && signOutUrl(lastGrant);
  dropToken();
  forgetProvider();
  account.problem = lastGrant = undefined;
  if (url) location.assign(url);
  else await identify();
}

function dropToken() {
  clearTimeout(renewalTimer);
  grant = connection.token = connection.password = undefined;
}

/** @param {Grant} next */
function useGrant(next) {
  grant = lastGrant = next;
  connection.token = next.token;
  clearTimeout(renewalTimer);
  const delay = Math.max(next.lifetimeMs - RENEW_BEFORE_MS, next.lifetimeMs / 2);
  renewalTimer = setTimeout(renewGrant, delay);
}

/** Returns whether there is a new token. A refresh token may be valid only once, so all callers share one request. */
function renewGrant() {
  const old = grant;
  if (!old?.refreshToken) return Promise.resolve(false);
  renewal ??= renew(old)
    .then((next) => grant === old && (useGrant(next), true))
    .catch(() => false)
    .finally(() => (renewal = undefined));
  return renewal;
}

/** @param {Problem} problem */
async function onRefused(problem) {
  const isServed = account.caller !== undefined;
  if (problem.kind === "TOKEN_EXPIRED" && (await renewGrant())) return true;
  dropToken();
  if (isServed) {
    Object.assign(account, { caller: undefined, problem });
    account.onChange();
  }
  return false;
}
