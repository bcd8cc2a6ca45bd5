/** The list of error codes in the manual: REWRITE=1 renews it. */
import { test } from "uvu";
import { ERROR_CODES } from "../../../src/base/index.js";
import { assertSection } from "../../support/docs/pages.js";

test("the manual has every code, with its cause", () => {
  const codes = Object.entries(ERROR_CODES).sort(([a], [b]) => (a < b ? -1 : 1));
  const items = codes.map(([code, { cause }]) => `- \`${code}\`: ${cause}`);
  assertSection("docs/reference/errors.md", "All codes", items.join("\n"));
});

test.run();
