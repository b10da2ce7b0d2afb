// The console's frame: the header, and the screen that the address names.

import { account, callerName, hasScope, identify, may, start } from "./account/account.js";
import { showAccount, signInScreen } from "./account/sign-in.js";
import { followHealth } from "./api/health.js";
import { connection } from "./api/request.js";
import { clusterScreen } from "./screens/cluster.js";
import { healthSign } from "./screens/health-sign.js";
import { loadScreen } from "./screens/load.js";
import { sessionsScreen } from "./screens/sessions.js";
import { tenantsScreen } from "./screens/tenants.js";
import { watchScreen } from "./screens/watch.js";
import { treeScreen } from "./tree/screen.js";
import { actionsEnded } from "./ui/actions.js";
import { draw, h } from "./ui/dom.js";
import { icon } from "./ui/icons.js";
import { outageBanner } from "./ui/live.js";
import { badge, button, empty, failure, iconButton, manual, notices } from "./ui/parts.js";
import { currentRoute, link, linkWith, replaceRoute } from "./ui/route.js";
import { showShortcuts } from "./ui/shortcuts.js";
import { switchTheme } from "./ui/theme.js";
import { Latest, sleep } from "./ui/timing.js";

/** @import { Route, Screen } from "./ui/route.js" */

const SCREENS = [
  { name: "tree", title: "Tree", show: treeScreen, isAllowed: () => hasScope("znode:read") },
  { name: "sessions", title: "Locks and sessions", show: sessionsScreen, isAllowed: may.listSessions },
  { name: "watch", title: "Watch", show: watchScreen, isAllowed: () => hasScope("znode:read") },
  { name: "cluster", title: "Cluster", show: clusterScreen, isAllowed: () => hasScope("cluster:read") },
  { name: "load", title: "Load", show: loadScreen, isAllowed: may.listSessions },
  {
    name: "tenants",
    title: "Tenants",
    show: tenantsScreen,
    isAllowed: () => hasScope("cluster:read") || !!account.caller?.tenant,
  },
];

const forever = new AbortController().signal;
const header = h.header();
const health = healthSign(forever, () => drawHeader());
const main = h.main({ tabindex: -1 });
const screens = new Latest(forever);
/** @type {Map<string, string>} The path at which the user has left each screen. */
const lastPaths = new Map();
/** @type {{ screen: Screen, update: (route: Route) => void } | undefined} */
let shown;

let isEnteringTenant = false;
let hasStarted = false;

async function onAddress() {
  const tenant = () => currentRoute().parameters.get("tenant");
  if (tenant() !== connection.tenant) await actionsEnded();
  if (tenant() === connection.tenant) {
    if (!isEnteringTenant) showRoute();
    return;
  }
  screens.start();
  isEnteringTenant = true;
  main.replaceChildren();
  connection.tenant = tenant();
  await identify();
}

const allowedScreens = () => (hasStarted ? SCREENS.filter(({ isAllowed }) => isAllowed()) : []);

function showRoute() {
  const route = currentRoute();
  const allowed = allowedScreens();
  const named = SCREENS.find(({ name }) => name === route.screen);
  // A visitor who may read without a token returns to the same view.
  const isAsked = route.parameters.has("sign-in");
  const wantsSignIn = !account.caller || (isAsked && !connection.token && account.gateway.tokens);
  if (isAsked && !wantsSignIn) return replaceRoute(linkWith({ "sign-in": null }));
  if (!wantsSignIn && !named && allowed[0]) return replaceRoute(link(allowed[0].name));
  lastPaths.set(route.screen, route.path);
  drawHeader();
  document.title = named ? `${named.title} · Quorate` : "Quorate";
  const screen = wantsSignIn ? signInScreen : named?.isAllowed() ? named.show : deniedScreen;
  if (shown?.screen !== screen) {
    for (const dialog of document.querySelectorAll("dialog")) dialog.close();
    const signal = screens.start();
    main.replaceChildren();
    main.scrollTop = 0;
    shown = { screen, update: screen(main, signal) };
  }
  shown.update(route);
}

/** @type {Screen} */
function deniedScreen(root) {
  const advice = [
    "Your scopes do not allow it. Sign in with another token: see ",
    manual("operating/tokens.md#scopes", "scopes"),
    ".",
  ];
  root.append(h.div({ class: "page" }, h.h1("No access"), empty("This screen is not for your account", advice)));
  return () => {};
}

function drawHeader() {
  const route = currentRoute();
  const { caller, gateway } = account;
  const links = allowedScreens().map(({ name, title }) => {
    // A narrow screen has room for one word.
    const [first, rest] = title.split(/(?= and )/);
    return h.a(
      {
        href: link(name, name === route.screen ? "/" : lastPaths.get(name)),
        "aria-current": name === route.screen && "page",
        "data-key": name,
      },
      h.span(first, rest && h.span({ class: "rest" }, rest)),
    );
  });
  const user = connection.token
    ? button([icon("user"), h.span(callerName() ?? "Account")], showAccount, { class: "quiet user" })
    : gateway.tokens && h.a({ class: "button", href: linkWith({ "sign-in": "yes" }) }, "Sign in");
  draw(
    header,
    button("Skip to the content", () => main.focus(), { class: "skip" }),
    h.span({ class: "brand" }, h.img({ src: "icon.svg", alt: "", width: 24, height: 24 }), "Quorate"),
    links.length > 0 && h.nav({ "aria-label": "Screens" }, links),
    h.div(
      { class: "tools" },
      health.view(),
      caller?.tenant && badge(`Tenant ${caller.tenant}`, "accent"),
      gateway.read_only && badge("Read-only", "warn"),
      iconButton("keys", "Keyboard shortcuts", showShortcuts),
      iconButton("theme", "Switch between light and dark", switchTheme),
      caller && user,
    ),
  );
}

/** Presses the button, or enters the field, that has the key in `aria-keyshortcuts`. @param {KeyboardEvent} event */
function onKey(event) {
  const isTyping = event.target instanceof Element && event.target.closest("input, textarea, select, dialog");
  if (isTyping || event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey) return;
  const target = main.querySelector(`[aria-keyshortcuts="${CSS.escape(event.key)}"]`);
  if (event.key === "?") showShortcuts();
  else if (target instanceof HTMLInputElement) (target.focus(), target.select());
  else if (target instanceof HTMLElement) (target.focus(), target.click());
  else return;
  event.preventDefault();
}

document.body.append(header, outageBanner(forever), main, notices);
addEventListener("keydown", onKey);
account.onChange = () => {
  isEnteringTenant = false;
  hasStarted = true;
  health.refresh();
  lastPaths.clear();
  shown = undefined;
  showRoute();
};
// Without a quorum, the first reads have to ask for the last known state.
await followHealth(forever);
for (;;) {
  try {
    if (!(await start())) break;
    connection.tenant = currentRoute().parameters.get("tenant");
    addEventListener("hashchange", onAddress);
    await identify();
    break;
  } catch (error) {
    drawHeader();
    draw(main, h.div({ class: "page" }, h.h1("Waiting for the server"), failure(error)));
    await sleep(2000, forever);
  }
}
