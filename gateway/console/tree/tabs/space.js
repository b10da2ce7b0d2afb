// The tab "Space": the size of the subtree, and its biggest parts. The server walks the whole subtree for it, so it is
// measured only on request.

import { isProblem } from "../../api/request.js";
import { getSize } from "../../api/znodes.js";
import { readable } from "../../data/names.js";
import { nameOf, namesOf } from "../../data/paths.js";
import { draw, h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { button, empty, failure, muted, note, table } from "../../ui/parts.js";
import { linkWith } from "../../ui/route.js";
import { Latest, sleep } from "../../ui/timing.js";

/** The number of subtrees that are listed at first, and after "Show more". */
const [FEW, MANY] = [20, 500];
/** A user who only passes a znode causes no walk. */
const DELAY_MS = 150;

/** @type {import("../panel.js").Tab} */
export function spaceTab(root, subject, signal) {
  const [progress, view] = [h.div(), h.div()];
  root.append(h.div({ class: "space" }, progress, view));
  const walks = new Latest(signal);

  /** @param {number} limit */
  async function measure(limit) {
    const signal = walks.start();
    const start = performance.now();
    const tick = () => draw(progress, progressView(performance.now() - start));
    const clock = setInterval(tick, 1000);
    // Earlier figures stay, and a quick measurement replaces them without moving them.
    if (!view.hasChildNodes()) tick();
    try {
      await sleep(DELAY_MS, signal);
      show(await getSize(subject.path, limit, signal), limit);
    } catch (error) {
      if (signal.aborted) return;
      const isTooLarge = isProblem(error, "DEADLINE_EXCEEDED");
      draw(
        view,
        failure(error),
        isTooLarge && h.p("Measure one of the children, or use ", h.code("quorate du"), " with a longer time limit."),
        h.p(button("Try again", () => void measure(limit))),
      );
    } finally {
      clearInterval(clock);
      if (!signal.aborted) draw(progress);
    }
  }

  /** @param {Api.SubtreeSize} size @param {number} limit */
  function show(size, limit) {
    const { biggest, unreadable } = size;
    const figure = (/** @type {string} */ name, /** @type {string} */ value) => {
      return h.div({ class: "card" }, muted(name), h.strong(value));
    };
    const children = subject.znode?.stat.num_children ?? 0;
    const isCut = biggest.length === limit && children > limit;
    const rest = size.memory_bytes - biggest.reduce((sum, child) => sum + child.memory_bytes, 0);
    draw(
      view,
      h.div(
        { class: "totals" },
        figure("Memory", format.size(size.memory_bytes)),
        figure("Znodes", format.number(size.znodes)),
        figure("Data", format.size(size.data_bytes)),
      ),
      unreadable > 0 &&
        note("warn", `This leaves out ${format.count(unreadable, "znode")} that you may not read, with all below.`),
      h.div(
        { class: "row toolbar", "data-key": "toolbar" },
        h.h2({ class: "grow" }, "Biggest subtrees"),
        muted(`as of ${format.time(Date.now()).slice(11)}`),
        button("Measure again", () => void measure(limit), { class: "small" }),
      ),
      biggest.length === 0
        ? empty("Nothing below", "This znode has no children that you may read.")
        : table(
            "Biggest subtrees",
            ["Subtree", "Share", "Memory", "Znodes", "Data"],
            biggest.map((child) => rowOf(child, size)),
          ),
      isCut &&
        h.p(
          { class: "row" },
          muted(
            `This znode and its other ${format.count(children - limit, "child", "children")} take ${format.size(rest)}.`,
          ),
          limit < MANY && button("Show more", () => void measure(MANY), { class: "small" }),
        ),
      h.p(h.small("Memory is an estimate: names, data, and about 100 bytes for each znode.")),
    );
  }

  measure(FEW);
  return () => {};
}

/** @param {number} elapsedMs */
function progressView(elapsedMs) {
  const title = h.strong({ role: "status" }, "Measuring the subtree…");
  return h.div(
    { class: "card stack loading" },
    h.p({ class: "row" }, title, muted(`${Math.round(elapsedMs / 1000)} s`)),
    h.progress({ "aria-label": "Measurement" }),
    h.p(muted("The server visits every znode, between its other requests. Millions of them take a while.")),
  );
}

/** @param {Api.ChildSize} child @param {Api.SubtreeSize} whole */
function rowOf({ path, znodes, data_bytes: data, memory_bytes: memory, mostly_in: core }, whole) {
  const percent = (100 * memory) / whole.memory_bytes;
  const inner = core && namesOf(core).slice(namesOf(whole.path).length).map(readable).join("/");
  const cells = [
    [
      // There is nothing to measure below a single znode.
      h.a({ href: linkWith(znodes > 1 ? {} : { tab: null }, path), title: path }, readable(nameOf(path))),
      core && h.small("mostly in ", h.a({ href: linkWith({}, core), title: core }, inner)),
    ],
    h.span(
      { class: "share" },
      h.progress({ value: percent, max: 100, "aria-hidden": "true" }),
      percent < 1 ? "< 1 %" : `${Math.round(percent)} %`,
    ),
    format.size(memory),
    format.number(znodes),
    format.size(data),
  ];
  return { key: path, cells };
}
