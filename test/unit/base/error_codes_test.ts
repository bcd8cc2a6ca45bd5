/** The table of error codes in the manual: REWRITE=1 renews it. */
import { test } from "uvu";
import { ERROR_CODES } from "../../../src/base/index.js";
import { assertSection } from "../../support/docs/pages.js";

test("the manual has every code, with its cause and its remedy", () => {
  const rows = Object.entries(ERROR_CODES).map(
    ([code, { cause, remedy }]) => `| \`${code}\` | ${cause} | ${remedy} |`,
  );
  const table = ["| code | cause | what to do |", "|---|---|---|", ...rows.sort()].join("\n");
  assertSection("docs/errors.md", "All codes", table);
});

test.run();
