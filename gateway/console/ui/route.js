// The address of a view: `#/SCREEN/PATH?PARAMETERS`. It has all that is needed to show the view again.

import { encodePath } from "../data/paths.js";

/** @typedef {{ screen: string, path: string, parameters: URLSearchParams }} Route */
/**
 * Shows a screen in `root` until the signal is aborted. Returns a function that shows an address of this screen.
 * @typedef {(root: HTMLElement, signal: AbortSignal) => (route: Route) => void} Screen
 */

/** @returns {Route} */
export function currentRoute() {
  const [, screen = "", encoded = "", query = ""] = /^#\/([^/?]*)([^?]*)\??(.*)/.exec(location.hash) ?? [];
  let path = encoded;
  try {
    path = decodeURIComponent(encoded);
  } catch {
    // A `%` that was typed into the address bar stands for itself.
  }
  return { screen, path: path.replace(/\/+$/, "") || "/", parameters: new URLSearchParams(query) };
}

/**
 * Returns the address of a view, in the present tenant unless `parameters` name another one. Empty ones are left out.
 * @param {string} screen @param {string} [path] @param {Record<string, string | null | undefined>} [parameters]
 */
export function link(screen, path = "/", parameters = {}) {
  const all = Object.entries({ tenant: currentRoute().parameters.get("tenant"), ...parameters });
  const query = String(new URLSearchParams(all.flatMap(([name, value]) => (value ? [[name, value]] : []))));
  return `#/${screen}${path === "/" ? "" : encodePath(path)}${query && "?"}${query}`;
}

/** Returns the present address with other parameters. @param {Record<string, string | null>} parameters */
export function linkWith(parameters, path = currentRoute().path) {
  const route = currentRoute();
  return link(route.screen, path, { ...Object.fromEntries(route.parameters), ...parameters });
}

/** Goes to an address without a new entry in the browser's history. @param {string} address */
export function replaceRoute(address) {
  location.replace(address);
}

/** @param {string} address */
export function go(address) {
  location.hash = address;
}
