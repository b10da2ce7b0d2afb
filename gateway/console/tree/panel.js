// `ZnodePanel`: the selected znode with its actions and tabs. It follows the znode's changes.

import { account, may } from "../account/account.js";
import { isProblem } from "../api/request.js";
import { getPermissions, getTree, getZnode, readAll } from "../api/znodes.js";
import { readable } from "../data/names.js";
import { isPermanent, isReserved, lineageOf, nameOf, parentOf } from "../data/paths.js";
import { RecipeCard } from "../screens/recipe-card.js";
import { draw, h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { icon } from "../ui/icons.js";
import { badge, button, empty, failure, iconButton, loading } from "../ui/parts.js";
import { go, link, linkWith } from "../ui/route.js";
import { Latest, poll } from "../ui/timing.js";
import { copyZnodes } from "./actions/copy.js";
import { createZnode } from "./actions/create.js";
import { deleteZnodes } from "./actions/delete.js";
import { exportZnodes } from "./actions/export.js";
import { importZnodes } from "./actions/import.js";
import { draftOf } from "./drafts.js";
import { passwordOffer } from "./password.js";
import { aclTab } from "./tabs/acl.js";
import { childrenTable } from "./tabs/children.js";
import { historyTab } from "./tabs/history.js";
import { quotaTab } from "./tabs/quota.js";
import { spaceTab } from "./tabs/space.js";
import { statTab } from "./tabs/stat.js";
import { valueTab } from "./tabs/value.js";

/** @import { Znode } from "../api/znodes.js" */
/** @import { Favourites } from "./favourites.js" */
/**
 * The selected znode, as tabs see it.
 * @typedef {object} Subject
 * @property {string} path
 * @property {Znode | undefined} znode Missing if it does not exist or cannot be read.
 * @property {(permission: "c" | "r" | "w" | "a") => boolean} allows Whether the caller can make such a change.
 * @property {() => boolean} allowsCreating Whether the caller can create it.
 * @property {() => void} refresh
 */
/**
 * Shows a tab in `root`. Returns a function that is called after each read of the znode.
 * @typedef {(root: HTMLElement, subject: Subject, signal: AbortSignal) => () => unknown} Tab
 */

const INTERVAL_MS = 3000;
/** The page's one stream follows the tree, and tells nothing of values. So the znode's stat is read this often. */
const STAT_INTERVAL_MS = 1000;

const TABS = [
  { name: "", title: "Value", show: overviewTab },
  { name: "space", title: "Space", show: spaceTab },
  { name: "history", title: "History", show: historyTab },
  { name: "stat", title: "Stat", show: statTab },
  { name: "acl", title: "ACL", show: aclTab },
  { name: "quota", title: "Quota", show: quotaTab },
];

/** @implements {Subject} */
export class ZnodePanel {
  /** @type {Znode | undefined} */
  znode;
  #head = h.div({ class: "head" });
  #status = h.div();
  #tabLinks = h.nav({ class: "tabs", "aria-label": "Views of the znode" });
  #body = h.div({ class: "tab" });
  #isLoaded = false;
  /** @type {Api.TreeNode | undefined} */
  #kind;
  /** @type {unknown} */
  #problem;
  #permissions = { own: "", parent: "" };
  #tab = /** @type {(typeof TABS)[number]} */ (TABS[0]);
  /** @type {{ tab: unknown, update: () => unknown } | undefined} */
  #shown;
  #recipe;
  #tabs;
  #favourites;
  #signal;

  /** @param {string} path @param {Favourites} favourites @param {() => void} onChange @param {AbortSignal} signal */
  constructor(path, favourites, onChange, signal) {
    this.path = path;
    this.#favourites = favourites;
    this.#signal = signal;
    this.#tabs = new Latest(signal);
    const readSoon = poll(() => this.#read(), INTERVAL_MS, signal);
    this.refresh = () => (readSoon(), onChange());
    this.#recipe = new RecipeCard(path, this.refresh, signal);
    const readIfWritten = async () => {
      const [result] = this.#isLoaded ? await readAll([{ op: "exists", path }], signal).catch(() => []) : [];
      if (result && result.stat?.mzxid !== this.znode?.stat.mzxid) readSoon();
    };
    poll(readIfWritten, STAT_INTERVAL_MS, signal);
    this.element = h.div(this.#head, this.#status, this.#recipe.element, this.#tabLinks, this.#body);
  }

  /** @param {string} permission */
  allows(permission) {
    return may.write() && this.#permissions.own.includes(permission);
  }

  allowsCreating() {
    return may.write() && this.#permissions.parent.includes("c");
  }

  /** @param {string | null} name */
  showTab(name) {
    this.#tab =
      this.#availableTabs().find((tab) => tab.name === name) ?? /** @type {(typeof TABS)[number]} */ (TABS[0]);
    this.#draw();
  }

  #availableTabs() {
    const hasQuota = this.path !== "/" && !isReserved(this.path) && !account.caller?.tenant;
    return TABS.filter(({ name }) => name !== "quota" || hasQuota);
  }

  async #read() {
    const signal = this.#signal;
    const permissionsOf = (/** @type {string} */ path) => (may.write() ? getPermissions(path, signal) : "");
    const [read, own, parent] = await Promise.allSettled([
      getZnode(this.path, { known: this.znode, signal }),
      permissionsOf(this.path),
      permissionsOf(parentOf(this.path)),
    ]);
    if (signal.aborted) return;
    this.#problem = read.status === "rejected" ? read.reason : undefined;
    if (read.status === "fulfilled") this.znode = read.value;
    else if (isProblem(read.reason, "NO_AUTH")) this.znode = undefined;
    if (own.status === "fulfilled" && parent.status === "fulfilled") {
      this.#permissions = { own: own.value, parent: parent.value };
    }
    this.#isLoaded ||= read.status === "fulfilled" || isProblem(read.reason, "NO_AUTH");
    this.#draw();
    await Promise.all([this.#recipe.update(this.znode?.stat), this.#readKind()]);
  }

  /** The stat does not show the kind. The directory of a lock changes its kind with its data. */
  async #readKind() {
    const stat = this.znode?.stat;
    if (!stat || stat.ephemeral_owner || stat.mzxid === this.#kind?.stat.mzxid) return;
    const [read] = await Promise.allSettled([getTree(this.path, { depth: 0 })]);
    if (this.#signal.aborted || read.status === "rejected") return;
    this.#kind = read.value.znodes[0];
    this.#draw();
  }

  #draw() {
    const isDenied = isProblem(this.#problem, "NO_AUTH");
    // The frame tells about a server that does not answer.
    const isShown = this.#problem && !isDenied && !(this.#isLoaded && isProblem(this.#problem, "UNREACHABLE"));
    draw(this.#head, this.#title(), this.#actions(), this.#summary());
    draw(this.#status, isShown ? failure(this.#problem) : !this.#isLoaded && loading());
    if (!this.#isLoaded) return;
    draw(
      this.#tabLinks,
      this.#availableTabs().map((tab) => {
        return h.a({ href: linkWith({ tab: tab.name }), "aria-current": tab === this.#tab && "true" }, tab.title);
      }),
    );
    const { name, show } = this.#tab;
    this.element.dataset.tab = name;
    const hasContent =
      this.znode || (isDenied ? name === "acl" : name === "history" || (name === "" && draftOf(this.path)));
    const tab = hasContent ? show : isDenied ? deniedTab : missingTab;
    if (this.#shown?.tab !== tab) {
      this.#body.replaceChildren();
      this.#shown = { tab, update: tab(this.#body, this, this.#tabs.start()) };
    }
    this.#shown.update();
  }

  #title() {
    const { path } = this;
    const crumbs = ["/", ...lineageOf(parentOf(path))].map((above) =>
      h.a({ href: linkWith({}, above) }, readable(nameOf(above))),
    );
    const isFavourite = this.#favourites.paths.includes(path);
    const toggle = () => (this.#favourites.toggle(path), this.#draw());
    const [stored, name] = [nameOf(path), readable(nameOf(path))];
    return [
      h.nav({ class: "crumbs", "aria-label": "Ancestors" }, path !== "/" && crumbs),
      h.div(
        { class: "row title" },
        h.h1({ class: name.length > 60 && "long" }, name),
        iconButton("star", "Favourite", toggle, { "aria-pressed": String(isFavourite) }),
      ),
      name !== stored && h.p({ class: "stored muted", "data-key": "stored" }, "Stored as ", h.code(stored)),
    ];
  }

  #summary() {
    const stat = this.znode?.stat;
    if (!stat) return undefined;
    const owner = stat.ephemeral_owner;
    const kind = this.#kind?.stat.czxid === stat.czxid ? this.#kind : undefined;
    const session =
      owner && may.listSessions() ? h.a({ href: link("sessions", "/", { filter: owner }) }, owner) : owner;
    return h.p(
      { class: "muted row" },
      h.span(`Version ${stat.version}`),
      h.span(format.size(stat.data_length)),
      stat.num_children > 0 && h.span(format.count(stat.num_children, "child", "children")),
      stat.mtime_ms > 0 && h.span({ title: format.time(stat.mtime_ms) }, `written ${format.ago(stat.mtime_ms)}`),
      owner && h.span(badge("Ephemeral", "accent"), " of the session ", session),
      kind?.mode === "container" && badge("Container", "accent"),
      kind?.ttl_ms && badge(`TTL ${format.duration(kind.ttl_ms)}`, "accent"),
    );
  }

  #actions() {
    const { path, znode } = this;
    if (!znode) return undefined;
    const isParent = this.allows("c") && !znode.stat.ephemeral_owner;
    const isRemovable = may.write() && this.#permissions.parent.includes("d") && !isPermanent(path);
    const isCopyable = may.write() && path !== "/" && !znode.stat.ephemeral_owner;
    /** Runs an action that returns the path to show afterwards. @param {() => Promise<string | undefined>} action */
    const show = (action) => async () => {
      const next = await action();
      if (next && !this.#signal.aborted) go(linkWith({ tab: null }, next));
      this.refresh();
    };
    const remove = show(async () => ((await deleteZnodes([path])) ? parentOf(path) : undefined));
    return h.div(
      { class: "row actions" },
      isParent &&
        button(
          [icon("plus"), "New child"],
          show(() => createZnode(path)),
          { "data-key": "new" },
        ),
      isCopyable &&
        button(
          "Copy",
          show(() => copyZnodes([path], "Copy")),
          { "data-key": "copy", title: "Copy it, with all below it, to another path" },
        ),
      isCopyable &&
        isRemovable &&
        button(
          "Move",
          show(() => copyZnodes([path], "Move")),
          { "data-key": "move" },
        ),
      button("Export", () => exportZnodes([path]), {
        "data-key": "export",
        title: "Save it, with all below it, as a file",
      }),
      isParent &&
        button(
          "Import",
          show(() => importZnodes(path)),
          { "data-key": "import", title: "Create znodes from an exported file" },
        ),
      h.a({ class: "button", href: link("watch", path) }, "Watch"),
      isRemovable && button([icon("trash"), "Delete"], remove, { class: "risky", "aria-keyshortcuts": "Delete" }),
    );
  }
}

/** @type {Tab} */
function overviewTab(root, subject, signal) {
  const [value, children] = [h.div(), h.div({ class: "children" })];
  root.append(value, children);
  const updates = [valueTab(value, subject, signal), childrenTable(children, subject, signal)];
  return () => updates.forEach((update) => update());
}

/** @type {Tab} */
function deniedTab(root, subject) {
  return () => {
    const advice = empty("You may not read this znode", "Its ACL does not grant that to your identities.");
    advice.append(passwordOffer(subject.path));
    draw(root, advice);
  };
}

/** @type {Tab} */
function missingTab(root, subject) {
  const { path } = subject;
  const create = async () => (await createZnode(parentOf(path), nameOf(path)), subject.refresh());
  return () => {
    const history = h.a({ href: linkWith({ tab: "history" }) }, "history");
    const advice = empty(
      "This znode does not exist",
      "If it was deleted recently, its ",
      history,
      " can bring it back.",
    );
    if (subject.allowsCreating()) advice.append(button([icon("plus"), "Create it"], create));
    draw(root, advice);
  };
}
