/** The table of all keys in the manual: REWRITE=1 renews it. */
import { test } from "uvu";
import { PD_FIELDS, TIKV_FIELDS } from "../../../../src/base/config/index.js";
import type { Field, Fields } from "../../../../src/base/config/schema.js";
import { assertSection } from "../../../support/docs/pages.js";

const STORE: Fields = TIKV_FIELDS;
const PD: Fields = PD_FIELDS;
const HEAD = "| key | default | what |\n|---|---|---|";

const ownerOf = (key: string): string =>
  STORE[key] === undefined ? "PD" : PD[key] === undefined ? "Store" : "PD and store";

/** The first part of a key; keys without parts stand first, as in a file. */
const sectionOf = (key: string): string => key.slice(0, key.indexOf(".") + 1);

function rowOf(key: string): string {
  const { defaultValue, doc, format, online } = (STORE[key] ?? PD[key]) as Field<unknown>;
  const shown = format(defaultValue).replaceAll('"', "");
  return `| \`${key}\`${online ? " (online)" : ""} | ${shown} | ${doc} |`.replaceAll("  ", " ");
}

test("the manual has every key, with its default and its own words", () => {
  const keys = Object.keys({ ...PD, ...STORE });
  keys.sort((a, b) => sectionOf(a).localeCompare(sectionOf(b), "en"));
  const parts = ["PD and store", "PD", "Store"].map((owner) => {
    const rows = keys.filter((key) => ownerOf(key) === owner).map(rowOf);
    return `### ${owner}\n\n${HEAD}\n${rows.join("\n")}`;
  });
  assertSection("docs/reference/configuration.md", "All keys", parts.join("\n\n"));
});

test.run();
