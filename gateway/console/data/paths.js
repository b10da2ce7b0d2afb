// Paths of znodes.

/** @param {string} path */
export const namesOf = (path) => path.split("/").filter(Boolean);

/** The last name; `/` for the root. @param {string} path */
export const nameOf = (path) => path.slice(path.lastIndexOf("/") + 1) || "/";

/** The root is its own parent. @param {string} path */
export const parentOf = (path) => path.slice(0, path.lastIndexOf("/")) || "/";

/** @param {string} parent @param {string} name */
export const childOf = (parent, name) => (parent === "/" ? `/${name}` : `${parent}/${name}`);

/** Whether `path` is `top` or below it. @param {string} path @param {string} top */
export const isWithin = (path, top) => path === top || path.startsWith(childOf(top, ""));

/** The paths from the root's child down to `path`. @param {string} path */
export const lineageOf = (path) => namesOf(path).map((_, at, names) => `/${names.slice(0, at + 1).join("/")}`);

/** The place of `path` after `from` has become `to`. @param {string} path @param {string} from @param {string} to */
export const rebase = (path, from, to) =>
  `/${[...namesOf(to), ...namesOf(path).slice(namesOf(from).length)].join("/")}`;

/** The paths that are not below another one of them. @param {string[]} paths */
export function topsOf(paths) {
  const all = new Set(paths);
  return all.has("/") ? ["/"] : paths.filter((path) => !lineageOf(parentOf(path)).some((above) => all.has(above)));
}

/** The lowest znode that contains all paths. @param {string[]} paths */
export function commonTopOf(paths) {
  return lineageOf(paths[0] ?? "/").findLast((top) => paths.every((path) => isWithin(path, top))) ?? "/";
}

/** Whether the znode belongs to the servers. @param {string} path */
export const isReserved = (path) => isWithin(path, "/zookeeper");

/** Whether no client can delete the znode. @param {string} path */
export const isPermanent = (path) => ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"].includes(path);

/** Makes a path of what a user has typed. @param {string} text */
export const typedPath = (text) => `/${namesOf(text.trim()).join("/")}`;

/**
 * A path as a part of a URL. A browser would resolve the names `.` and `..`, which no znode has, so they get a
 * character that servers refuse.
 * @param {string} path
 */
export function encodePath(path) {
  const encode = (/** @type {string} */ name) => (/^\.\.?$/.test(name) ? `${name}%00` : encodeURIComponent(name));
  return path.toWellFormed().split("/").map(encode).join("/");
}
