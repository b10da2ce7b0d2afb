// The screen "Tenants": their usage and limits. A member of a tenant sees its own.

import { account, hasScope, may } from "../account/account.js";
import { isProblem, request, requestJson } from "../api/request.js";
import { ask } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { icon } from "../ui/icons.js";
import { limitInput, limitOf } from "../ui/number-field.js";
import { badge, button, empty, field, filterField, manual, nameInput, notify, table, usage } from "../ui/parts.js";
import { link } from "../ui/route.js";
import { page } from "./page.js";

const SHOWN_MAX = 100;

/** @type {[keyof Api.TenantLimits, string, boolean?][]} */
const LIMITS = [
  ["znodes", "Znodes"],
  ["bytes", "Bytes of data", true],
  ["sessions", "Sessions"],
  ["watches", "Watches at each server"],
  ["streams", "Streams at each server"],
  ["request_rate", "Requests per second"],
  ["write_rate", "Written bytes per second", true],
];

/** @type {import("../ui/route.js").Screen} */
export function tenantsScreen(root, signal) {
  const isMember = account.caller?.tenant !== undefined;
  const filter = filterField("Filter by name", () => refresh());
  /** @param {() => Promise<unknown>} action */
  const thenRefresh = (action) => () => action().then(refresh);

  async function read() {
    const about = [
      "A tenant is a team that sees only its own znodes. See ",
      manual("operating/tenants.md", "tenants"),
      ".",
    ];
    /** @type {Api.Tenant[] | undefined} */
    const all = isMember ? [await requestJson("v1/tenant", { signal })] : await readTenants(signal);
    if (!all) return empty("Tenants need an auth file", about);
    if (all.length === 0) return empty("No tenants yet", about);
    const tenants = all.filter(({ name }) => name.includes(filter.input.value.trim().toLowerCase()));
    if (tenants.length === 0) return empty("No tenant matches");
    const headings = ["Tenant", "State", "Znodes", "Data", "Sessions", "Rates", ""];
    return [
      h.div({ class: "card" }, table("Tenants", headings, tenants.slice(0, SHOWN_MAX).map(row))),
      tenants.length > SHOWN_MAX &&
        h.p({ class: "muted" }, `${format.number(tenants.length - SHOWN_MAX)} more: use the filter to find them.`),
      isMember &&
        account.caller?.scopes?.includes("super") &&
        h.p(h.a({ href: link("tenants", "/", { tenant: null }) }, "Leave the tenant, and show all")),
    ];
  }

  /** @param {Api.Tenant} tenant */
  function row(tenant) {
    const { name, state, limits, usage: used } = tenant;
    const isActive = state === "active";
    const rates = [
      limits.request_rate != null && h.div(`${format.number(limits.request_rate)} requests/s`),
      limits.write_rate != null && h.div(`${format.size(limits.write_rate)}/s written`),
    ];
    const action = (/** @type {string} */ label, /** @type {() => Promise<unknown>} */ run, style = "") => {
      return button(label, thenRefresh(run), { class: `small ${style}`, "aria-label": `${label} ${name}` });
    };
    const actions = may.administer() &&
      (isActive || state === "suspended") && [
        action("Limits", () => editLimits(tenant)),
        action(isActive ? "Suspend" : "Resume", () => setSuspended(tenant, isActive)),
        action("Delete", () => deleteTenant(tenant), "risky"),
      ];
    const cells = [
      isActive && hasScope("super")
        ? h.a({ href: link("tree", "/", { tenant: name }) }, h.strong(name))
        : h.strong(name),
      badge(state, isActive ? "good" : state === "suspended" ? "warn" : "plain"),
      usage(used.znodes, limits.znodes),
      usage(used.bytes, limits.bytes, format.size),
      usage(used.sessions, limits.sessions),
      rates.some(Boolean) ? rates : h.span({ class: "muted" }, "no limit"),
      h.span({ class: "row" }, actions),
    ];
    return { key: name, cells };
  }

  const canCreate = may.administer() && account.gateway.tokens;
  const create = canCreate && button([icon("plus"), "New tenant"], thenRefresh(createTenant), { class: "primary" });
  const refresh = page(
    root,
    [h.h1({ class: "grow" }, "Tenants"), !isMember && account.gateway.tokens && filter.element, create],
    read,
    signal,
  );
  return () => {};
}

/** `undefined` if the servers cannot have tenants. @param {AbortSignal} signal */
async function readTenants(signal) {
  /** @type {Api.Tenant[]} */
  const tenants = [];
  /** @type {Api.Tenants | undefined} */
  let last;
  try {
    do {
      last = /** @type {Api.Tenants} */ (
        await requestJson("v1/tenants", { query: { page_token: last?.next_page_token }, signal })
      );
      tenants.push(...last.tenants);
    } while (last.next_page_token);
  } catch (error) {
    if (isProblem(error, "UNIMPLEMENTED")) return undefined;
    throw error;
  }
  return tenants;
}

function createTenant() {
  const name = nameInput({ required: true, autofocus: true });
  async function run() {
    await request("v1/tenants", { method: "POST", json: { name: name.value.trim() } });
    notify(`Created the tenant ${name.value.trim()}.`);
  }
  const body = field("Name", name, "Lowercase letters, digits and hyphens. It starts with the default limits.");
  return ask({ title: "New tenant", body, choices: [{ label: "Create", run }] });
}

/** Fails if the tenant has changed since it was shown. @param {Api.Tenant} tenant @param {Api.TenantChange} json */
function change({ name, mzxid }, json) {
  return request(`v1/tenants/${name}`, { method: "PUT", headers: { "If-Match": `"${mzxid}"` }, json });
}

/** @param {Api.Tenant} tenant */
function editLimits(tenant) {
  const inputs = LIMITS.map(([key, label, isSize]) => ({ key, label, input: limitInput(tenant.limits[key], isSize) }));
  inputs[0]?.input.toggleAttribute("autofocus");
  async function run() {
    await change(tenant, { limits: Object.fromEntries(inputs.map(({ key, input }) => [key, limitOf(input)])) });
    notify(`Saved the limits of ${tenant.name}.`);
  }
  const body = h.div(
    { class: "fields" },
    inputs.map(({ label, input }) => field(label, input)),
  );
  return ask({ title: `Limits of ${tenant.name}`, body, choices: [{ label: "Save", run }] });
}

/** @param {Api.Tenant} tenant @param {boolean} suspended */
function setSuspended(tenant, suspended) {
  const label = suspended ? "Suspend" : "Resume";
  const sessions = format.count(tenant.usage.sessions, "session");
  const effect = `Its members are refused. Its ${sessions} and their locks end. All other znodes stay.`;
  const run = () =>
    change(tenant, { suspended }).then(() => notify(`${suspended ? "Suspended" : "Resumed"} ${tenant.name}.`));
  const body = h.p(suspended ? effect : "Its members are served again.");
  return ask({ title: `${label} ${tenant.name}?`, body, choices: [{ label, run, isDangerous: suspended }] });
}

/** @param {Api.Tenant} tenant */
function deleteTenant({ name, usage: used }) {
  const typed = nameInput({ required: true, autofocus: true });
  async function run() {
    if (typed.value.trim() !== name) throw new Error(`type ${name} to confirm`);
    await request(`v1/tenants/${name}`, { method: "DELETE" });
    notify(`Deleted the tenant ${name}.`);
  }
  const effect = h.p(
    `This deletes its ${format.count(used.znodes, "znode")} with ${format.size(used.bytes)}. Only a backup brings them back.`,
  );
  const body = [effect, field("Type its name to confirm", typed)];
  return ask({ title: `Delete the tenant ${name}?`, body, choices: [{ label: "Delete", run, isDangerous: true }] });
}
