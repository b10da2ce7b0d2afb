// The tab "Value": shows the data, and on request edits it.

import { toHex } from "../../data/bytes.js";
import { editable, openContent, START_BYTES, WHOLE_BYTES_MAX } from "../../data/content.js";
import { nameOf } from "../../data/paths.js";
import { indentJson, syntaxOf, tokensOf } from "../../data/syntax.js";
import { chooseFile, download, draw, h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { icon } from "../../ui/icons.js";
import { badge, button, empty, muted, note } from "../../ui/parts.js";
import { save } from "../actions/save.js";
import { draftOf, setDraft } from "../drafts.js";
import { editor } from "./editor.js";

/** @import { Znode } from "../../api/znodes.js" */
/** @import { Content } from "../../data/content.js" */
/** @typedef {"text" | "json" | "yaml" | "hex"} Mode */

/** Longer texts have too many tokens to give each an element. */
const COLOURED_CHARACTERS_MAX = 32 * 1024;
/** No server accepts more data. */
const UPLOAD_BYTES_MAX = 16 * 1024 * 1024;

const ROOT_ADVICE = "Choose a znode, search for one, or create one with New child.";

const MODES = /** @type {const} */ ([
  ["text", "Text"],
  ["json", "JSON"],
  ["yaml", "YAML"],
  ["hex", "Hex"],
]);

/** @type {import("../panel.js").Tab} */
export function valueTab(root, subject, signal) {
  const { path } = subject;
  const [toolbar, view] = [h.div({ class: "row toolbar" }), h.div()];
  /** @type {{ znode: Znode, content: Content, syntax: Mode } | undefined} */
  let shown;
  /** @type {Mode | undefined} */
  let chosen;
  /** @type {(() => unknown) | undefined} */
  let updateEditor;

  async function update() {
    const draft = draftOf(path);
    if (draft) return (updateEditor ??= editor(root, subject, draft, closeEditor))();
    if (!toolbar.isConnected) root.replaceChildren(toolbar, view);
    const { znode } = subject;
    if (znode && znode.stat.mzxid !== shown?.znode.stat.mzxid) {
      const content = await openContent(znode.data);
      if (signal.aborted || znode !== subject.znode) return undefined;
      shown = { znode, content, syntax: content.text === undefined ? "hex" : syntaxOf(content.text) };
      drawView();
    } else if (shown?.content.bytes.length === 0) {
      drawView();
    }
    return drawToolbar();
  }

  async function closeEditor() {
    setDraft(path, undefined);
    updateEditor = undefined;
    subject.refresh();
    await update();
    /** @type {HTMLElement | null} */ (toolbar.querySelector(".primary"))?.focus();
  }

  const mode = () =>
    shown?.syntax === "hex" || !shown ? "hex" : chosen === "json" ? shown.syntax : (chosen ?? shown.syntax);

  function drawToolbar() {
    if (!shown) return;
    const { znode, content, syntax } = shown;
    const hasData = content.bytes.length > 0;
    const original = subject.allows("w") && editable(content);
    const fits = {
      text: syntax !== "hex",
      json: syntax === "json",
      yaml: syntax !== "json" && content.text?.includes(": "),
      hex: true,
    };
    const modes = MODES.filter(([name]) => fits[name]);
    const choices = modes.map(([name, label]) => {
      return button(label, () => ((chosen = name), drawToolbar(), drawView()), {
        "aria-pressed": String(name === mode()),
      });
    });
    const edit = () => original && (setDraft(path, { base: znode, original, text: original.text }), update());
    draw(
      toolbar,
      hasData && h.div({ class: "choices", role: "group", "aria-label": "Show as" }, choices),
      !hasData && !!subject.znode?.stat.num_children && muted(path === "/" ? ROOT_ADVICE : emptiness(znode)),
      content.compression && badge(`${content.compression}, ${format.size(content.bytes.length)} opened`),
      h.span({ class: "grow" }),
      hasData &&
        button("Download", () => download(nameOf(path), [znode.data ?? ""]), {
          class: "quiet",
          "data-key": "get",
          title: "Save this value as a file",
        }),
      subject.allows("w") &&
        button("Upload", () => upload(znode), {
          class: "quiet",
          "data-key": "put",
          title: "Replace this value by a file",
        }),
      original &&
        button([icon("edit"), "Edit"], edit, { class: "primary", "aria-keyshortcuts": "F2", "data-key": "edit" }),
    );
  }

  function drawView() {
    if (!shown) return;
    const { content } = shown;
    const znode = subject.znode ?? shown.znode;
    if (content.bytes.length > 0) draw(view, valueView(content, mode()));
    // The children of a parent get the room.
    else draw(view, znode.stat.num_children === 0 && empty(emptiness(znode), path === "/" && ROOT_ADVICE));
  }

  /** @param {Znode} base */
  async function upload(base) {
    const file = await chooseFile();
    if (!file) return;
    if (file.size > UPLOAD_BYTES_MAX)
      throw new Error(`${file.name} has ${format.size(file.size)}, too much for a znode`);
    await save(path, base, new Uint8Array(await file.arrayBuffer()));
    subject.refresh();
  }

  return update;
}

/** @param {Znode} znode */
const emptiness = ({ data }) => (data ? "The value is empty" : "No value");

/** @param {Content} content @param {Mode} mode */
function valueView({ bytes, text = "" }, mode) {
  const isCut = bytes.length > (mode === "hex" ? START_BYTES : WHOLE_BYTES_MAX);
  const start = bytes.subarray(0, START_BYTES);
  let shown = mode === "hex" ? toHex(start, true) : isCut ? new TextDecoder().decode(start, { stream: true }) : text;
  if (mode === "json" && !isCut) shown = indentJson(shown);
  const isColoured = (mode === "json" || mode === "yaml") && shown.length <= COLOURED_CHARACTERS_MAX;
  const tokens = isColoured ? tokensOf(shown, mode) : [{ text: shown }];
  const advice = `These are the first ${format.size(START_BYTES)} of ${format.size(bytes.length)}. Download the value to see all.`;
  return [
    isCut && note("plain", advice),
    h.pre(
      { class: `value ${mode}`, role: "group", "aria-label": "Value", tabindex: mode === "hex" && 0 },
      tokens.map(({ kind, text }) => (kind ? h.span({ class: kind }, text) : text)),
    ),
  ];
}
