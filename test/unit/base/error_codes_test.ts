/** The table of error codes in the manual: REWRITE=1 renews it. */
import { test } from "uvu";
import { ERROR_CODES } from "../../../src/base/index.js";
import { assertSection } from "../../support/docs/pages.js";

test("the manual has every code, with its cause and its remedy", () => {
  const codes = Object.entries(ERROR_CODES).sort(([a], [b]) => (a < b ? -1 : 1));
  const rows = codes.map(([code, { cause, remedy }]) => {
    const first = codes.find(([, other]) => other.remedy === remedy)?.[0];
    return `| \`${code}\` | ${cause} | ${first === code ? remedy : `See \`${first}\`.`} |`;
  });
  const table = ["| code | cause | what to do |", "|---|---|---|", ...rows].join("\n");
  assertSection("docs/errors.md", "All codes", table);
});

test.run();
