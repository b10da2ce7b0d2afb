// Signing in at an OpenID Connect provider: the authorization code flow with PKCE. The browser stores what the way back
// needs, but never a token.

import { fromBase64, fromText, toBase64 } from "../data/bytes.js";
import { Stored } from "../ui/stored.js";

/**
 * @typedef {object} Grant
 * @property {Api.Provider} provider
 * @property {string} token The one that the servers accept.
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

/** Sends the browser to the provider. @param {Api.Provider} provider */
export async function startSignIn(provider) {
  if (!isSecureContext) throw new Error("signing in at a provider needs HTTPS: open the console with https://");
  if (!provider.authorization_endpoint) {
    throw new Error(`the server has not reached ${provider.issuer} yet, and its log says why: reload this page later`);
  }
  const [state, nonce, verifier] = [random(), random(), random()];
  const challenge = new Uint8Array(await crypto.subtle.digest("SHA-256", fromText(verifier)));
  const url = new URL(provider.authorization_endpoint);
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
  for (const [name, value] of Object.entries(parameters)) if (value) url.searchParams.set(name, value);
  attempt.set({ provider: provider.name, state, nonce, verifier, address: location.hash });
  // A failed attempt is not repeated by itself.
  if (lastProvider.get()) lastProvider.set(false);
  location.assign(url);
}

/** If the browser has returned from a provider, gets the tokens. @param {Api.Provider[]} providers */
export async function finishSignIn(providers) {
  const answer = new URLSearchParams(location.search);
  if (!answer.has("state")) return undefined;
  const started = attempt.get();
  attempt.set(false);
  history.replaceState(null, "", REDIRECT_URI + (started ? started.address : ""));
  const provider = started && providers.find(({ name }) => name === started.provider);
  if (
    !provider ||
    answer.get("state") !== started.state ||
    (answer.get("iss") ?? provider.issuer) !== provider.issuer
  ) {
    throw new Error("this answer belongs to no sign-in of this tab: sign in again");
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
export async function renew({ provider, refreshToken = "", name }) {
  const next = await requestTokens(provider, { grant_type: "refresh_token", refresh_token: refreshToken });
  return { ...next, refreshToken: next.refreshToken ?? refreshToken, name };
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
    throw new Error(`the provider's access token is not a JWT for the audience ${provider.audiences.join(" or ")}`);
  }
  const { iat, exp } = fits ? access : identity;
  return {
    provider,
    token: fits ? answer.access_token : answer.id_token,
    // The browser's clock may be wrong.
    lifetimeMs: Math.max(1000, (exp - iat) * 1000 || 60_000),
    refreshToken: answer.refresh_token,
    name: identity.name ?? identity.preferred_username ?? identity.email,
  };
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
