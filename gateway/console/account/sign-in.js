// The screen for signing in, and the dialog about the caller.

import { connection, isProblem, Problem } from "../api/request.js";
import { discardDrafts, leaveWithDrafts } from "../tree/drafts.js";
import { ask } from "../ui/dialog.js";
import { draw, h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { badge, button, facts, failure, field, manual, muted, nameInput, note } from "../ui/parts.js";
import { go, link, linkWith } from "../ui/route.js";
import { account, callerName, hasScope, identify, providerSession, signInWithToken, signOut } from "./account.js";
import { startSignIn } from "./openid.js";

/** Servers list no more tenants of a user. */
const LISTED_TENANTS_MAX = 32;

/** @type {import("../ui/route.js").Screen} */
export function signInScreen(root) {
  if (account.problem instanceof Problem && account.problem.tenants.length > 0) {
    return showTenants(root, account.problem.tenants);
  }
  const { providers, tokens } = account.gateway;
  const status = h.div(account.problem !== undefined && failure(account.problem));
  const showFailure = (/** @type {unknown} */ error) => draw(status, failure(error));
  const token = h.input({ type: "password", autocomplete: "off", required: true, class: "mono" });
  const hint = h.span("From your administrator, or from ", h.code("quorate token mint"), ". It stays in this tab.");
  const form = h.form(field("Token", token, hint), h.button({ class: providers.length === 0 && "primary" }, "Sign in"));
  form.onsubmit = (event) => {
    event.preventDefault();
    signInWithToken(token.value).catch(showFailure);
  };
  const logins = providers.map((provider) => {
    const signIn = () => startSignIn(provider).then(leaveWithDrafts).catch(showFailure);
    return button(`Sign in with ${provider.name}`, signIn, { class: "primary" });
  });
  // The token is valid, but not for this tenant, or for several.
  const needsTenant = connection.tenant !== null || isProblem(account.problem, "NO_AUTH", "BAD_ARGUMENTS");
  const session = providerSession();
  const isRefused = session && account.problem instanceof Problem && account.problem.kind !== "TOKEN_EXPIRED";
  const mayRetry = account.problem !== undefined && (!tokens || connection.token !== undefined);
  const card = h.div(
    { class: "card sign-in" },
    h.h1(tokens ? "Sign in to Quorate" : "Quorate is not available"),
    status,
    isRefused && h.p(muted(`${session.name ?? "A user"} is signed in. The console has sent the `, sentToken(), ".")),
    isRefused && button("Sign out", leave),
    mayRetry && button("Try again", identify),
    needsTenant && button("Choose a tenant", chooseTenant),
    tokens && [...logins, logins.length > 0 && h.p({ class: "or muted" }, "or"), form],
    tokens && h.p(manual("operating/tokens.md", "How tokens work")),
  );
  root.append(card);
  (logins[0] ?? token).focus();
  return () => (document.title = "Sign in · Quorate");
}

/** For a user in several tenants. @param {HTMLElement} root @param {string[]} tenants */
function showTenants(root, tenants) {
  const choices = tenants.map((tenant) => button(tenant, () => go(linkWith({ tenant }))));
  const card = h.div(
    { class: "card sign-in" },
    h.h1("Choose a tenant"),
    connection.tenant !== null && note("warn", `You are not in the tenant ${connection.tenant}.`),
    choices,
    tenants.length === LISTED_TENANTS_MAX && button("Another tenant", chooseTenant),
    button("Sign out", leave, { class: "quiet" }),
  );
  root.append(card);
  choices[0]?.focus();
  return () => (document.title = "Choose a tenant · Quorate");
}

const leave = () => (discardDrafts(), signOut());

function sentToken() {
  const session = providerSession();
  return session && `${session.isIdToken ? "ID" : "access"} token of ${session.provider.name}`;
}

export async function showAccount() {
  const { identities = [], scopes = [], tenant, token_expires_ms: expiry } = account.caller ?? {};
  const session = providerSession();
  const list = facts([
    ["Identities", identities.map(({ scheme, id }) => h.div({ class: "mono" }, `${scheme}:${id}`))],
    [
      "Scopes",
      h.span(
        { class: "row" },
        scopes.map((scope) => badge(scope)),
      ),
    ],
    ["Tenant", tenant ?? muted("none")],
    session !== undefined && ["Sends", `The ${sentToken()}`],
    expiry !== undefined && ["Token expires", format.time(expiry)],
  ]);
  const audience = session?.isIdToken && session.provider.audiences.join(" or ");
  const advice = `The provider's access token is not a JWT for the audience ${audience}. If roles or groups are missing here, add this audience at the provider.`;
  const body = [list, audience && note("plain", advice, " ", manual("operating/keycloak.md", "Example for Keycloak"))];
  // Without a tenant in the address, the servers list those of the user.
  const choose = hasScope("super") ? chooseTenant : () => go(link("tree", "/", { tenant: null }));
  const choices = [
    ...(connection.tenant || hasScope("super") ? [{ label: "Choose a tenant", run: () => choose }] : []),
    { label: "Sign out", run: () => leave, isDangerous: true },
  ];
  const next = await ask({ title: callerName() ?? "Account", body, choices });
  await next?.();
}

async function chooseTenant() {
  const name = nameInput({ value: connection.tenant, autofocus: true });
  const body = field(
    "Tenant",
    name,
    "One of the tenants of your token; any with the scope super. Empty for no choice.",
  );
  const run = () => go(link("tree", "/", { tenant: name.value.trim() }));
  await ask({ title: "Choose a tenant", body, choices: [{ label: "Choose", run }] });
}
