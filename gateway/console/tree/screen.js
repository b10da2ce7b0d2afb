// The screen "Tree": the tree or the results of a search on the left, the selected znode on the right.

import { may } from "../account/account.js";
import { readable } from "../data/names.js";
import { nameOf, topsOf } from "../data/paths.js";
import { draw, h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { icon } from "../ui/icons.js";
import { liveBadge } from "../ui/live.js";
import { button, iconButton } from "../ui/parts.js";
import { currentRoute, go, link, linkWith, replaceRoute } from "../ui/route.js";
import { Latest } from "../ui/timing.js";
import { copyZnodes } from "./actions/copy.js";
import { deleteZnodes } from "./actions/delete.js";
import { exportZnodes } from "./actions/export.js";
import { Favourites } from "./favourites.js";
import { TreeList } from "./list.js";
import { Tree } from "./model.js";
import { ZnodePanel } from "./panel.js";
import { passwordSign } from "./password.js";
import { Search } from "./search.js";

/** @type {import("../ui/route.js").Screen} */
export function treeScreen(root, signal) {
  const live = liveBadge(signal);
  const tree = new Tree(live.onState, signal);
  const list = new TreeList(tree, {
    onSelect: (path, isByKey) => (isByKey ? replaceRoute : go)(linkWith({}, path)),
    onEnter: () => details.focus(),
    onMarks: drawFooter,
  });
  const search = new Search(() => ((list.element.hidden = false), list.element.focus()), signal);
  const favourites = new Favourites(drawFavourites);
  const favouriteLinks = h.nav({ class: "favourites", "aria-label": "Favourites" });
  const marked = h.div({ class: "row" });
  const footer = h.div({ class: "foot" }, live.element, passwordSign(), marked);
  const details = h.section({ class: "details", "aria-label": "Selected znode", tabindex: -1 });
  const browser = h.div({ class: "browser" }, search.field, favouriteLinks, list.element, search.results, footer);
  root.append(h.div({ class: "split" }, browser, details));
  const [panels, reveals] = [new Latest(signal), new Latest(signal)];
  /** @type {ZnodePanel | undefined} */
  let panel;
  /** The selected znode has no row yet: the event of its creation may still come. */
  let isRowMissing = false;

  function drawFavourites() {
    draw(
      favouriteLinks,
      favourites.paths.map((path) => {
        const name = h.span(format.clip(readable(nameOf(path)), 60));
        return h.a({ href: link("tree", path), title: path, "data-key": path }, icon("star"), name);
      }),
    );
  }

  function drawFooter() {
    const paths = topsOf([...list.marks]);
    const clear = () => (list.marks.clear(), list.drawSoon(), drawFooter(), list.element.focus());
    const act = (/** @type {string} */ label, /** @type {() => Promise<unknown>} */ action) => {
      return button(label, async () => (await action()) && clear(), {
        class: "small",
        "aria-label": `${label} marked`,
      });
    };
    draw(
      marked,
      paths.length > 0 && [
        h.strong(`${format.number(list.marks.size)} marked`),
        act("Export", () => exportZnodes(paths)),
        may.write() && [
          act("Copy", () => copyZnodes(paths, "Copy")),
          act("Move", () => copyZnodes(paths, "Move")),
          act("Delete", () => deleteZnodes(paths)),
        ],
        iconButton("close", "Clear the marks", clear),
      ],
    );
  }

  async function reveal() {
    const signal = reveals.start();
    isRowMissing = false;
    const row = await tree.reveal(currentRoute().path, signal);
    if (signal.aborted) return;
    isRowMissing = !row;
    list.showSelected(row);
  }

  tree.onChange = () => {
    list.drawSoon();
    if (isRowMissing && tree.find(currentRoute().path)) reveal();
  };
  drawFavourites();
  return (route) => {
    const wasSearching = list.element.hidden;
    // The results of a search do not follow changes.
    list.element.hidden = live.element.hidden = search.update(route);
    if (panel?.path !== route.path) {
      const onChange = () => (tree.refresh(), search.refresh(), list.drawSoon());
      panel = new ZnodePanel(route.path, favourites, onChange, panels.start());
      const hadFocus = details.contains(document.activeElement);
      details.replaceChildren(panel.element);
      details.scrollTop = 0;
      if (hadFocus) details.focus();
    }
    panel.showTab(route.parameters.get("tab"));
    document.title = `${route.path} · Quorate`;
    if (list.currentPath !== route.path || wasSearching) reveal();
  };
}
