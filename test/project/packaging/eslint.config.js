// Run from the repository's root.
import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { rules: { eqeqeq: "error", "prefer-const": "error", complexity: ["error", 15], "max-lines-per-function": ["error", 70] } },
  { languageOptions: { globals: globals.node } },
  { files: ["packaging/node/*.js"], languageOptions: { sourceType: "commonjs" } },
];
