// Run from the repository's root.
import js from "@eslint/js";
import globals from "globals";

export default [
  { ignores: ["web/console/vendor"] },
  js.configs.recommended,
  { rules: { eqeqeq: "error", "prefer-const": "error", complexity: ["error", 15], "max-lines-per-function": ["error", 70] } },
  { files: ["web/console/*.js"], languageOptions: { globals: { ...globals.browser, uPlot: "readonly" } } },
  { files: ["test/**/*.js"], languageOptions: { globals: globals.node } },
];
