// Builds and updates elements. A string always becomes a text node, so data can never become markup.

/** @typedef {Node | string | number | false | null | undefined} Leaf */
/** @typedef {Leaf | readonly (Leaf | readonly Leaf[])[]} Child */
/**
 * Attributes, and event handlers such as `onclick`. An attribute is left out if its value is `false` or nullish.
 * @typedef {Record<string, string | number | boolean | null | undefined | ((event: never) => unknown)>} Properties
 */
/** @template T @typedef {(first?: Properties | Child, ...children: Child[]) => T} Builder */

/** The event handlers of each element. @type {WeakMap<Element, Properties>} */
const handlers = new WeakMap();

/** A builder for each HTML element: `h.a({ href }, "text")`. */
export const h = /** @type {{ [K in keyof HTMLElementTagNameMap]: Builder<HTMLElementTagNameMap[K]> }} */ (
  new Proxy({}, { get: (_, name) => builder(() => document.createElement(String(name))) })
);

/** A builder for each SVG element. */
export const svg = /** @type {{ [K in keyof SVGElementTagNameMap]: Builder<SVGElementTagNameMap[K]> }} */ (
  new Proxy(
    {},
    { get: (_, name) => builder(() => document.createElementNS("http://www.w3.org/2000/svg", String(name))) },
  )
);

/** @param {() => Element} create @returns {Builder<Element>} */
function builder(create) {
  return (first, ...children) => {
    const element = create();
    const hasProperties = typeof first === "object" && first !== null && first.constructor === Object;
    /** @type {Properties} */
    const own = {};
    for (const [name, value] of hasProperties ? Object.entries(first) : []) {
      if (name.startsWith("on")) own[name] = value;
      else if (value !== false && value != null) element.setAttribute(name, value === true ? "" : String(value));
    }
    setHandlers(element, own);
    element.append(...toNodes(hasProperties ? children : [/** @type {Child} */ (first), ...children]));
    return element;
  };
}

/** @param {Element} element @param {Properties} next */
function setHandlers(element, next) {
  const cleared = Object.keys(handlers.get(element) ?? {}).map((name) => [name, null]);
  handlers.set(element, next);
  Object.assign(element, Object.fromEntries(cleared), next);
}

/** @param {Child[]} children @returns {Node[]} */
function toNodes(children) {
  const shown = children.flat(2).filter((child) => child !== false && child != null && child !== "");
  return shown.map((child) => (child instanceof Node ? child : new Text(String(child))));
}

/**
 * Makes the content of `parent` equal to `children`, and keeps the present elements where it can. So a view that is
 * drawn again keeps the focus, selected text and scroll positions. Elements are matched by `data-key`, or else by
 * order. The given elements may be only patterns for the present ones: do not use them afterwards.
 * @param {Element} parent
 * @param {Child[]} children
 */
export function draw(parent, ...children) {
  const unused = Map.groupBy(parent.childNodes, kindOf);
  const next = toNodes(children).map((wanted) => {
    const present = unused.get(kindOf(wanted))?.shift();
    if (!present) return wanted;
    update(present, wanted);
    return present;
  });
  const kept = new Set(next);
  for (const node of [...parent.childNodes]) if (!kept.has(node)) node.remove();
  let place = parent.firstChild;
  for (const node of next) {
    if (node === place) place = place.nextSibling;
    else parent.insertBefore(node, place);
  }
}

/** @param {Node} node */
function kindOf(node) {
  return node instanceof Element ? `${node.nodeName} ${node.getAttribute("data-key")}` : node.nodeName;
}

/** @param {Node} present @param {Node} wanted */
function update(present, wanted) {
  if (!(present instanceof Element && wanted instanceof Element)) {
    if (present.nodeValue !== wanted.nodeValue) present.nodeValue = wanted.nodeValue;
    return;
  }
  for (const name of present.getAttributeNames()) if (!wanted.hasAttribute(name)) present.removeAttribute(name);
  for (const { name, value } of wanted.attributes) {
    if (present.getAttribute(name) !== value) present.setAttribute(name, value);
  }
  setHandlers(present, handlers.get(wanted) ?? {});
  draw(present, [...wanted.childNodes]);
}

/** Offers bytes as a file. @param {string} name @param {BlobPart[]} parts */
export function download(name, parts) {
  const href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  h.a({ href, download: name.replace(/[^\p{L}\p{N}._-]/gu, "_") }).click();
  // The browser reads the bytes after the click.
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/** Asks for a file. @returns {Promise<File | undefined>} */
export function chooseFile() {
  return new Promise((resolve) => {
    const done = () => resolve(input.files?.[0]);
    const input = h.input({ type: "file", onchange: done, oncancel: done });
    input.click();
  });
}
