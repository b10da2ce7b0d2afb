// The screen for signing in, and the dialog about the caller.

import { connection, isProblem } from "../api/request.js";
import { discardDrafts } from "../tree/drafts.js";
import { ask } from "../ui/dialog.js";
import { draw, h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { badge, button, facts, failure, field, manual, muted, nameInput } from "../ui/parts.js";
import { go, link } from "../ui/route.js";
import { account, callerName, hasScope, identify, signInWithToken, signOut } from "./account.js";
import { startSignIn } from "./openid.js";

/** @type {import("../ui/route.js").Screen} */
export function signInScreen(root) {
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
    return button(`Sign in with ${provider.name}`, () => startSignIn(provider).catch(showFailure), {
      class: "primary",
    });
  });
  // The token is valid, but not for this tenant, or for several.
  const needsTenant = connection.tenant !== null || isProblem(account.problem, "NO_AUTH", "BAD_ARGUMENTS");
  const mayRetry = account.problem !== undefined && (!tokens || connection.token !== undefined);
  const card = h.div(
    { class: "card sign-in" },
    h.h1(tokens ? "Sign in to Quorate" : "Quorate is not available"),
    status,
    mayRetry && button("Try again", identify),
    needsTenant && button("Choose a tenant", chooseTenant),
    tokens && [...logins, logins.length > 0 && h.p({ class: "or muted" }, "or"), form],
    tokens && h.p(manual("tokens.md", "How tokens work")),
  );
  root.append(card);
  (logins[0] ?? token).focus();
  return () => (document.title = "Sign in · Quorate");
}

export async function showAccount() {
  const { identities = [], scopes = [], tenant, token_expires_ms: expiry } = account.caller ?? {};
  const body = facts([
    ["Identities", identities.map(({ scheme, id }) => h.div({ class: "mono" }, `${scheme}:${id}`))],
    [
      "Scopes",
      h.span(
        { class: "row" },
        scopes.map((scope) => badge(scope)),
      ),
    ],
    ["Tenant", tenant ?? muted("none")],
    expiry !== undefined && ["Token expires", format.time(expiry)],
  ]);
  const tenantChoice = { label: "Choose a tenant", run: () => chooseTenant };
  const leave = { label: "Sign out", run: () => () => (discardDrafts(), signOut()), isDangerous: true };
  const choices = tenant || hasScope("super") ? [tenantChoice, leave] : [leave];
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
