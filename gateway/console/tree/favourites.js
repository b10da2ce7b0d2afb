// The user's favourite znodes, which the browser stores for each tenant.

import { account } from "../account/account.js";
import { Stored } from "../ui/stored.js";

export class Favourites {
  #stored = new Stored(`favourites ${account.caller?.tenant ?? ""}`, /** @type {string[]} */ ([]));
  #onChange;

  /** @param {() => void} onChange */
  constructor(onChange) {
    this.#onChange = onChange;
  }

  get paths() {
    return this.#stored.get();
  }

  /** @param {string} path */
  toggle(path) {
    const { paths } = this;
    this.#stored.set(paths.includes(path) ? paths.filter((other) => other !== path) : [...paths, path].sort());
    this.#onChange();
  }
}
