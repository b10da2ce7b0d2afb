// What the browser remembers. Consoles below different paths of one origin do not share it.

/**
 * A value in the browser's storage. If the browser refuses to store it, it lasts until the page is left.
 * @template T
 */
export class Stored {
  #key;
  #storage;
  #value;

  /** @param {string} name @param {T} initial @param {"localStorage" | "sessionStorage"} [storage] */
  constructor(name, initial, storage = "localStorage") {
    this.#key = `quorate ${new URL(".", location.href).pathname} ${name}`;
    this.#storage = storage;
    this.#value = initial;
  }

  /** @returns {T} */
  get() {
    try {
      return JSON.parse(window[this.#storage].getItem(this.#key) ?? "null") ?? this.#value;
    } catch {
      return this.#value;
    }
  }

  /** Returns whether the browser has stored the value. @param {T} value */
  set(value) {
    this.#value = value;
    try {
      window[this.#storage].setItem(this.#key, JSON.stringify(value));
      return true;
    } catch {
      // The value stays in this object.
      return false;
    }
  }
}
