// Light or dark: as the system, unless the user has chosen the other one.

import { Stored } from "./stored.js";

const chosen = new Stored("theme", "");
document.documentElement.style.colorScheme = chosen.get();

export function switchTheme() {
  const opposite = matchMedia("(prefers-color-scheme: dark)").matches ? "light" : "dark";
  chosen.set(chosen.get() === opposite ? "" : opposite);
  document.documentElement.style.colorScheme = chosen.get();
}
