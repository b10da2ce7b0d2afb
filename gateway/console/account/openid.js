// Signing in at an OpenID Connect provider, by the authorization code flow with PKCE, and signing out there. The browser
// stores what the way back needs, but never a token.

import { fromBase64, fromText, toBase64 } from "../data/bytes.js";
import { Stored } from "../ui/stored.js";

/**
 * @typedef {object} Grant
 * @property {Api.Provider} provider
 * @property {string} token The one that the servers accept.
 * @property {string} [idToken]
 * @property {number} lifetimeMs
 * @property {string} [refreshToken]
 * @property {string} [name] Of the user.
 */
/** @typedef {{ provider: string, state: string, nonce: string, verifier: string, address: string }} Attempt */

/** @type {Stored<Attempt | false>} */
const attempt = new Stored("attempt", /** @type {Attempt | false} */ (false), "sessionStorage");
/** The provider of this tab's last sign-in; empty after the user has signed out. */
const lastProvider = new Stored("provider", /** @type {string | false} */ (false), "sessionStorage");

const REDIRECT_URI = new URL(".", location.href).href;

/** Returns the address to which the browser has to go. @param {Api.Provider} provider */
export async function startSignIn(provider) {
  if (!isSecureContext) throw new Error("signing in at a provider needs HTTPS: open the console with https://");
  if (!provider.authorization_endpoint) {
    throw new Error(`the server has not reached ${provider.issuer} yet, and its log says why: reload this page later`);
  }
  const [state, nonce, verifier] = [random(), random(), random()];
  const challenge = new Uint8Array(await crypto.subtle.digest("SHA-256", fromText(verifier)));
  const parameters = {
    response_type: "code",
    client_id: provider.client_id,
    redirect_uri: REDIRECT_URI,
    scope: provider.scopes.join(" "),
    state,
    nonce,
    code_challenge: toBase64Url(challenge),
    code_challenge_method: "S256",
    // Auth0 issues a JWT only for an audience that the request names. Its audiences are URLs.
    audience: provider.audiences.find((audience) => audience.startsWith("https://")),
    // Otherwise the provider would sign in the user who has just signed out.
    prompt: lastProvider.get() === "" ? "login" : undefined,
  };
  attempt.set({ provider: provider.name, state, nonce, verifier, address: location.hash });
  // A failed attempt is not repeated by itself.
  if (lastProvider.get()) lastProvider.set(false);
  return urlWith(provider.authorization_endpoint, parameters);
}

/** If the browser has returned from a provider, gets the tokens. @param {Api.Provider[]} providers */
export async function finishSignIn(providers) {
  const answer = new URLSearchParams(location.search);
  if (!answer.has("state")) return undefined;
  const started = attempt.get();
  attempt.set(false);
  history.replaceState(null, "", REDIRECT_URI + (started ? started.address : ""));
  const provider = started && providers.find(({ name }) => name === started.provider);
  if (!provider || answer.get("state") !== started.state) {
    throw new Error("this answer belongs to no sign-in of this tab: sign in again");
  }
  // RFC 9207: the code of one provider must not be sent to another one.
  if ((provider.sends_iss || answer.has("iss")) && answer.get("iss") !== provider.issuer) {
    throw new Error(`this answer does not name ${provider.issuer} as its issuer: sign in again`);
  }
  const code = answer.get("code");
  if (!code) throw refusal(provider, Object.fromEntries(answer));
  const parameters = {
    grant_type: "authorization_code",
    code,
    code_verifier: started.verifier,
    redirect_uri: REDIRECT_URI,
  };
  const grant = await requestTokens(provider, parameters, started.nonce);
  lastProvider.set(provider.name);
  return grant;
}

/** @param {Grant} grant @returns {Promise<Grant>} */
export async function renew({ provider, refreshToken = "", idToken, name }) {
  const next = await requestTokens(provider, { grant_type: "refresh_token", refresh_token: refreshToken });
  return { ...next, refreshToken: next.refreshToken ?? refreshToken, idToken: next.idToken ?? idToken, name };
}

/** Returns the address at which the provider ends its session, if it has one. @param {Grant} grant */
export function signOutUrl({ provider, idToken }) {
  if (!provider.end_session_endpoint) return undefined;
  return urlWith(provider.end_session_endpoint, {
    client_id: provider.client_id,
    post_logout_redirect_uri: REDIRECT_URI,
    // Addresses stay in the browser's history, which is no place for a token that the servers accept. Without the hint,
    // the provider asks the user to confirm.
    id_token_hint: provider.accepts_id_tokens ? undefined : idToken,
  });
}

/** @param {string} endpoint @param {Record<string, string | undefined>} parameters */
function urlWith(endpoint, parameters) {
  const url = new URL(endpoint);
  for (const [name, value] of Object.entries(parameters)) if (value) url.searchParams.set(name, value);
  return url;
}

/** @param {Api.Provider[]} providers */
export const rememberedProvider = (providers) => providers.find(({ name }) => name === lastProvider.get());

export const forgetProvider = () => lastProvider.set("");

/**
 * @param {Api.Provider} provider @param {Record<string, string>} parameters @param {string} [nonce]
 * @returns {Promise<Grant>}
 */
async function requestTokens(provider, parameters, nonce) {
  const body = new URLSearchParams({ ...parameters, client_id: provider.client_id });
  if (provider.client_secret) body.set("client_secret", provider.client_secret);
  const response = await fetch(provider.token_endpoint ?? "", { method: "POST", body }).catch(() => {
    throw new Error(
      `${provider.token_endpoint} does not answer: allow the web origin ${location.origin} for the client`,
    );
  });
  const answer = await response.json().catch(() => ({ error: `status ${response.status}` }));
  if (!response.ok) throw refusal(provider, answer);
  const [access, identity] = [claimsOf(answer.access_token), claimsOf(answer.id_token)];
  if (nonce && identity.nonce !== nonce) throw new Error("the ID token belongs to another sign-in: sign in again");
  const fits = access.iss === provider.issuer && [access.aud].flat().some((one) => provider.audiences.includes(one));
  if (!fits && !(provider.accepts_id_tokens && answer.id_token)) {
    const audience = provider.audiences.join(" or ");
    throw new Error(`the provider's access token is not a JWT for the audience ${audience}: add it for the client`);
  }
  return {
    provider,
    token: fits ? answer.access_token : answer.id_token,
    idToken: answer.id_token,
    lifetimeMs: lifetimeOf(fits ? access : identity, Number(answer.expires_in)),
    refreshToken: answer.refresh_token,
    name: identity.name ?? identity.preferred_username ?? identity.email,
  };
}

/**
 * Milliseconds until a new token expires. No source suffices alone: `expires_in` is optional and about the access token,
 * Entra ID dates `iat` five minutes back, and the browser's clock may be far off.
 * @param {{ iat: number, exp: number }} claims @param {number} expiresIn
 */
function lifetimeOf({ iat, exp }, expiresIn) {
  const [whole, left] = [exp - iat || 60, exp - Date.now() / 1000];
  return Math.max(1, Math.min(whole, expiresIn || whole, left > whole / 2 ? left : whole)) * 1000;
}

/** @param {Api.Provider} provider @param {{ error?: string, error_description?: string }} answer */
function refusal(provider, { error, error_description: description }) {
  return new Error(`the provider ${provider.name} has refused the sign-in: ${description ?? error}`);
}

/** The claims of a JWT, whose signature the servers check. Other tokens have none. @param {string} token */
function claimsOf(token) {
  try {
    const payload = (token.split(".")[1] ?? "").replaceAll("-", "+").replaceAll("_", "/");
    return JSON.parse(new TextDecoder().decode(fromBase64(payload))) ?? {};
  } catch {
    return {};
  }
}

const random = () => toBase64Url(crypto.getRandomValues(new Uint8Array(32)));

/** @param {Uint8Array<ArrayBuffer>} bytes */
const toBase64Url = (bytes) => toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
