// The rules for the console and for the tests in this directory.

import eslint from "@eslint/js";
import globals from "globals";

export default [
  { ignores: ["**/generated/", "client/", "pages/"] },
  eslint.configs.recommended,
  { rules: { eqeqeq: ["error", "always", { null: "ignore" }], "prefer-const": ["error", { destructuring: "all" }] } },
  { files: ["console/**"], languageOptions: { globals: globals.browser } },
  // Tests pass functions to pages.
  { files: ["**/*.mjs"], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
