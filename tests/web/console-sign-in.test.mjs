// Signing in to the console: with a pasted token, in a tenant, and at a real OpenID Connect provider on loopback.

import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { text as readText } from "node:stream/consumers";
import { test } from "node:test";
import { gunzipSync, gzipSync } from "node:zlib";

import Provider from "oidc-provider";

import {
  button,
  Client,
  dialog,
  isGone,
  link,
  listen,
  openConsole,
  ownIssuer,
  row,
  shows,
  showsValue,
  signIn,
} from "./harness/console.mjs";
import { Server, until } from "./harness/processes.mjs";

const screens = (page) => page.getByRole("navigation", { name: "Screens" }).getByRole("link").allTextContents();

async function assertNoTokenIsStored(page) {
  const stored = await page.evaluate(() => JSON.stringify([localStorage, sessionStorage, location.href]));
  assert.doesNotMatch(stored, /eyJ|code=/);
}

test("a member of a tenant sees only its tenant, and scopes decide about screens and buttons", async (t) => {
  const { args, mint } = ownIssuer(t);
  const server = await Server.start(t, { args });
  const operator = new Client(server.http, mint("olga", "super"));
  await operator.send("POST", "tenants", { name: "shop" });
  await operator.put({ "/outside": "", "/tenants/shop/color": "blue" });
  const page = await openConsole(t, server.http, "#/tree/color");
  await signIn(page, `Bearer ${mint("alice", "znode:read", "--tenant", "shop")}`);
  await Promise.all([showsValue(page, "blue"), shows(page, "Tenant shop"), row(page, "color").waitFor()]);
  assert.equal(await page.getByRole("treeitem").count(), 2);
  assert.deepEqual(await screens(page), ["Tree", "Watch", "Tenants"]);
  assert.equal(await button(page, "Edit").count(), 0);
  await assertNoTokenIsStored(page);
  await link(page, "Tenants").click();
  await shows(page, "2 of 100,000");

  await button(page, "local/alice").click();
  await button(page, "Sign out").click();
  await signIn(page, mint("carol", "tenant:admin", "--tenant", "shop"));
  await link(page, "Locks and sessions").click();
  await shows(page, "No open sessions");
  await page.goto(`${server.http}/console/#/tree/color`);
  await button(page, "Edit").waitFor();
  await page.goto(`${server.http}/console/#/cluster`);
  await shows(page, "No access");
});

test("an operator creates, limits, enters, suspends and deletes a tenant", async (t) => {
  const { args, mint } = ownIssuer(t);
  const server = await Server.start(t, { args });
  const token = mint("olga", "super");
  const tenant = () => new Client(server.http, token).send("GET", "tenants/shop");
  const page = await openConsole(t, server.http, "#/tenants");
  async function act(opener, label, fields = {}) {
    await button(page, opener).click();
    for (const [name, value] of Object.entries(fields))
      await dialog(page)
        .getByLabel(new RegExp(`^${name}`))
        .fill(value);
    await button(dialog(page), label).click();
    await isGone(dialog(page));
  }
  await signIn(page, token);
  await act("New tenant", "Create", { Name: "shop" });
  await act("Limits shop", "Save", { Znodes: "50", Sessions: "" });
  const { limits } = await tenant();
  assert.deepEqual([limits.znodes, limits.sessions, limits.watches], [50, null, 10_000]);
  await link(page, "shop").click();
  await shows(page, "Tenant shop");
  await act("New child", "Create", { Name: "inside" });
  assert.equal((await tenant()).usage.znodes, 2);
  await link(page, "Tenants").click();
  await link(page, "Leave the tenant, and show all").click();
  await act("Suspend shop", "Suspend");
  await act("Resume shop", "Resume");
  await button(page, "Suspend shop").waitFor();
  await act("Delete shop", "Delete", { "Type its name": "shop" });
  assert.match((await tenant()).state, /^delet/);
});

test("a draft survives the end of a token, but only for its author, and visitors without one may read", async (t) => {
  const { args, mint } = ownIssuer(t, 'anonymous = ["znode:read"]');
  const server = await Server.start(t, { args });
  const token = mint("olga", "super");
  const operator = new Client(server.http, token);
  await operator.put({ "/a": "old" });
  const page = await openConsole(t, server.http, "#/tree/a");
  await showsValue(page, "old");
  assert.equal(await button(page, "Edit").count(), 0);
  await link(page, "Sign in").click();
  await signIn(page, mint("alice", "znode:read,znode:write"));
  await button(page, "Edit").click();
  await page.getByRole("textbox", { name: "Value" }).fill("new");
  async function revoke(name) {
    await operator.send("POST", "revocations", { subject: `local/${name}` });
    await shows(page.getByRole("alert"), "revoked");
  }
  await revoke("alice");
  await signIn(page, mint("bob", "znode:read,znode:write"));
  await showsValue(page, "old");
  await revoke("bob");
  // A revocation includes the tokens of its own second.
  const again = await until("a new token is accepted", async () => {
    const fresh = mint("alice", "znode:read,znode:write");
    return (await fetch(`${server.http}/v1/whoami`, { headers: { Authorization: `Bearer ${fresh}` } })).ok && fresh;
  });
  await signIn(page, again);
  await button(page, "Review and save").click();
  await button(dialog(page), "Save").click();
  await showsValue(page, "new");
});

test("an action stays in its tenant when the address changes to another one", async (t) => {
  const { args, mint } = ownIssuer(t);
  const server = await Server.start(t, { args });
  const token = mint("olga", "super");
  const operator = new Client(server.http, token);
  for (const name of ["prod", "test"]) {
    await operator.send("POST", "tenants", { name });
    await operator.put({ [`/tenants/${name}/app`]: name });
  }
  const page = await openConsole(t, server.http, "#/tree/app?tenant=prod");
  await signIn(page, token);
  await showsValue(page, "prod");
  await page.goto(`${server.http}/console/#/tree/app?tenant=test`);
  await showsValue(page, "test");
  const back = Promise.withResolvers();
  await page.route("**/v1/tree/**", (route) => back.promise.then(() => route.continue()));
  await button(page, "Delete").click();
  await page.goBack();
  back.resolve();
  await button(page, "Delete 1 znode").click();
  await shows(page, "Tenant prod");
  assert.deepEqual(
    [await operator.get("/tenants/prod/app"), await operator.get("/tenants/test/app")],
    ["prod", undefined],
  );
});

/**
 * Starts a provider and a server that trusts it. With `audience`, access tokens are JWTs; otherwise they are opaque.
 * Their `iat` is `backdating` seconds in the past. ID tokens have the `claims`.
 */
async function startProvider(t, { audience, lifetime = 600, backdating = 0, claims = {}, settings = "" }) {
  const grants = [];
  const issuer = await listen(t, async (request, response) => {
    if (!request.url.startsWith("/login")) return provider.callback()(request, response);
    if (request.method === "GET") {
      return response
        .setHeader("content-type", "text/html")
        .end("<form method=post><input name=user aria-label=User></form>");
    }
    const accountId = new URLSearchParams(await readText(request)).get("user");
    const grant = new provider.Grant({ accountId, clientId: "console" });
    grant.addOIDCScope("openid profile");
    const result = accountId
      ? { login: { accountId }, consent: { grantId: await grant.save() } }
      : { error: "access_denied", error_description: "not in this team" };
    return provider.interactionFinished(request, response, result);
  });
  const corp = `[issuer.corp]\nissuer = "${issuer}"\nconsole_client_id = "console"\nscope_required = false\n${settings}`;
  const { args, mint } = ownIssuer(t, corp);
  // The provider has to know the console's address, so it answers the server's first request only afterwards.
  let provider = {
    callback: () => (request, response) => ready.promise.then(() => provider.callback()(request, response)),
  };
  const ready = Promise.withResolvers();
  const server = await Server.start(t, { args });
  const resource = { scope: "", audience, accessTokenFormat: "jwt", accessTokenTTL: lifetime };
  provider = new Provider(issuer, {
    clients: [
      {
        client_id: "console",
        token_endpoint_auth_method: "none",
        redirect_uris: [`${server.http}/console/`],
        post_logout_redirect_uris: [`${server.http}/console/`],
        grant_types: ["authorization_code", "refresh_token"],
      },
    ],
    jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
    cookies: { keys: ["for tests"] },
    claims: { openid: ["sub"], profile: ["name", ...Object.keys(claims)] },
    formats: { customizers: { jwt: (_, __, { payload }) => void (payload.iat -= backdating) } },
    conformIdTokenClaims: false,
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, name: `Dr. ${sub}`, ...claims }) }),
    interactions: { url: (_, { uid }) => `/login/${uid}` },
    issueRefreshToken: () => true,
    clientBasedCORS: (_, origin) => origin === server.http,
    ttl: { IdToken: lifetime, AccessToken: lifetime, RefreshToken: 600, Grant: 600, Interaction: 600, Session: 600 },
    features: {
      devInteractions: { enabled: false },
      rpInitiatedLogout: {
        logoutSource: (context, form) => {
          context.body = `${form}<button form=op.logoutForm name=logout value=yes>End my session</button>`;
        },
      },
      resourceIndicators: {
        enabled: !!audience,
        defaultResource: () => "urn:quorate",
        useGrantedResource: () => true,
        getResourceServerInfo: () => resource,
      },
    },
  });
  provider.on("grant.success", ({ oidc }) => grants.push(oidc.params.grant_type));
  ready.resolve();
  await until(
    "the server knows the provider",
    async () => (await new Client(server.http).send("GET", "gateway")).providers[0].token_endpoint,
  );
  const page = await openConsole(t, server.http, "#/tree/zookeeper?tab=stat", { origins: [issuer] });
  const sent = new Set();
  page.on("request", (request) => request.headers().authorization && sent.add(request.headers().authorization));
  async function logIn(user) {
    await button(page, "Sign in with corp").click();
    await page.getByLabel("User").fill(user);
    await page.keyboard.press("Enter");
  }
  async function logOut(user) {
    await button(page, user).click();
    await button(page, "Sign out").click();
    await button(page, "End my session").waitFor();
    const parameters = new URL(page.url()).searchParams;
    await button(page, "End my session").click();
    await shows(page, "Sign in to Quorate");
    return parameters;
  }
  const audiences = () => [...sent].map((header) => JSON.parse(Buffer.from(header.split(".")[1], "base64url")).aud);
  const operator = new Client(server.http, mint("olga", "super"));
  return { page, server, operator, logIn, logOut, grants, audiences };
}

test("a provider's access token is used, renewed, and got again after a reload", async (t) => {
  const { page, logIn, grants, audiences } = await startProvider(t, {
    audience: "quorate",
    lifetime: 4,
    backdating: 300,
  });
  await logIn("alice");
  await Promise.all([button(page, "Dr. alice").waitFor(), shows(page, "The txn that wrote it")]);
  await until("two renewed tokens are used", () => audiences().length >= 3);
  assert.deepEqual(
    [new Set(audiences()), grants.slice(0, 3)],
    [new Set(["quorate"]), ["authorization_code", "refresh_token", "refresh_token"]],
  );
  await assertNoTokenIsStored(page);
  await page.reload({ waitUntil: "commit" });
  await Promise.all([button(page, "Dr. alice").waitFor(), shows(page, "The txn that wrote it")]);

  await button(page, "Dr. alice").click();
  await shows(dialog(page), "The access token of corp");
});

test("signing out ends the provider's session, and leaves no accepted token in the history", async (t) => {
  for (const settings of ["", 'console_token = "access"']) {
    const { page, server, logIn, logOut } = await startProvider(t, { audience: "quorate", settings });
    await logIn("alice");
    assert.equal((await logOut("Dr. alice")).has("id_token_hint"), settings !== "");
    const tab = await page.context().newPage();
    await tab.goto(`${server.http}/console/`);
    await button(tab, "Sign in with corp").click();
    await tab.getByLabel("User").waitFor();
  }
});

test("an edit stays when the provider's session ends, with its encoding and its version", async (t) => {
  const { page, server, operator, logIn } = await startProvider(t, {});
  await operator.put({ "/a": gzipSync("one\r\ntwo") });
  await page.goto(`${server.http}/console/#/tree/a`);
  await logIn("alice");
  await button(page, "Edit").click();
  await page.getByRole("textbox", { name: "Value" }).fill("one\nsecret");
  await page.context().clearCookies();
  await operator.send("POST", "revocations", { subject: "corp/alice" });
  await shows(page.getByRole("alert"), "revoked");
  await operator.put({ "/a": "theirs" });
  // A revocation includes the tokens of its own second.
  const revoked = Date.now();
  await until("the revocation is past", () => Date.now() > revoked + 1000);
  page.on("dialog", () => assert.fail("the browser warns of losing the edit"));
  await logIn("alice");
  await shows(page, "Another client has changed this znode");
  assert.equal(await page.getByRole("textbox", { name: "Value" }).inputValue(), "one\nsecret");
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify(sessionStorage)), /secret/);
  await button(page, "Review and save").click();
  await button(dialog(page), "Save").click();
  await button(dialog(page), /^Save mine/).click();
  await shows(dialog(page), "Before: not compressed. After: gzip.");
  await button(dialog(page), "Save").click();
  await showsValue(page, "one\r\nsecret");
  assert.equal(gunzipSync(await operator.bytes("/a")).toString(), "one\r\nsecret");
});

test("a user whose groups are two tenants chooses from a list, and has a readable name", async (t) => {
  const claims = { login: "alice", groups: ["/shop", "/bank", "/All Staff", "/developers"] };
  const settings = 'tenant_claim = "/groups"\nsubject_claim = "/login"';
  const { page, server, operator, logIn } = await startProvider(t, { claims, settings });
  for (const name of ["shop", "bank", "other"]) await operator.send("POST", "tenants", { name });
  await operator.put({ "/tenants/shop/color": "blue", "/tenants/bank/color": "green" });
  await page.goto(`${server.http}/console/#/tree/color?tenant=other`);
  await logIn("06fd8925");
  await shows(page, "You are not in the tenant other");
  assert.deepEqual(await page.getByRole("main").getByRole("button").allTextContents(), ["bank", "shop", "Sign out"]);
  await button(page, "shop").click();
  await showsValue(page, "blue");
  await button(page, "Dr. 06fd8925").click();
  await shows(dialog(page), "jwt:corp/alice");
  await button(page, "Choose a tenant").click();
  await button(page, "bank").click();
  await row(page, "color").click();
  await showsValue(page, "green");
});

test("a user who is refused for lack of a tenant can sign out", async (t) => {
  const { page, logIn } = await startProvider(t, { settings: 'tenant_claim = "/groups"' });
  await logIn("bob");
  await shows(page.getByRole("alert"), "names no tenant at /groups");
  await shows(page, "Dr. bob is signed in. The console has sent the ID token of corp.");
  await button(page, "Sign out").click();
  await button(page, "End my session").waitFor();
});

test("the ID token serves if the access token is opaque; refusals and foreign answers are explained", async (t) => {
  const { page, server, logIn, audiences } = await startProvider(t, {});
  const states = [];
  page.on("request", (sent) => states.push(...new URL(sent.url()).searchParams.getAll("state")));
  await logIn("");
  await shows(page.getByRole("alert"), "not in this team");
  await page.goto(`${server.http}/console/?code=stolen&state=other`);
  await shows(page.getByRole("alert"), "belongs to no sign-in of this tab");
  // The provider announces `iss`, so an answer without it may come from another provider.
  await button(page, "Sign in with corp").click();
  await page.getByLabel("User").waitFor();
  await page.goto(`${server.http}/console/?code=other&state=${states.at(-1)}`);
  await shows(page.getByRole("alert"), "as its issuer");
  await logIn("alice");
  await button(page, "Dr. alice").click();
  await shows(dialog(page), "The ID token of corp");
  await shows(dialog(page), "not a JWT for the audience quorate");
  assert.deepEqual(audiences(), ["console"]);
});

test("with no scopes for the issuer, only grants give any", async (t) => {
  const settings =
    'scopes = []\nconsole_ends_session = false\n[[grant]]\nto = "jwt:corp/olga"\nscopes = ["znode:read"]';
  const { page, logIn } = await startProvider(t, { settings });
  await logIn("stranger");
  await shows(page, "No access");
  await page.context().clearCookies();
  await button(page, "Dr. stranger").click();
  await button(page, "Sign out").click();
  await logIn("olga");
  await row(page, "zookeeper").waitFor();
});

test("with console_token = access, an ID token is not sent", async (t) => {
  const { page, logIn, audiences } = await startProvider(t, { settings: 'console_token = "access"' });
  await logIn("alice");
  await shows(page.getByRole("alert"), "is not a JWT for the audience quorate");
  assert.deepEqual(audiences(), []);
});
