/** The table of all keys in the manual: REWRITE=1 renews it. */
import { test } from "uvu";
import { PD_FIELDS, TIKV_FIELDS } from "../../../src/config/index.js";
import type { Field, Fields } from "../../../src/config/schema.js";
import { assertSection } from "../../support/docs/pages.js";

const STORE: Fields = TIKV_FIELDS;
const PD: Fields = PD_FIELDS;
const HEAD = "| key | of | default | what |\n|---|---|---|---|";

/** The first part of a key; keys without parts stand together. */
function groupOf(key: string): string {
  return key.includes(".") ? (key.split(".")[0] as string) : "Keys without a section";
}

function rowOf(key: string): string {
  const { defaultValue, doc, format, online } = (STORE[key] ?? PD[key]) as Field<unknown>;
  const of = STORE[key] === undefined ? "PD" : PD[key] === undefined ? "store" : "both";
  const shown = format(defaultValue).replaceAll('"', "");
  return `| \`${key}\` | ${of}${online ? ", online" : ""} | ${shown} | ${doc} |`.replaceAll(
    "  ",
    " ",
  );
}

test("the manual has every key, with its default and its own words", () => {
  const groups = new Map<string, string[]>();
  for (const key of new Set([...Object.keys(PD), ...Object.keys(STORE)])) {
    const rows = groups.get(groupOf(key)) ?? [];
    groups.set(groupOf(key), [...rows, rowOf(key)]);
  }
  const parts = [...groups].map(([name, rows]) => `### ${name}\n\n${HEAD}\n${rows.join("\n")}`);
  assertSection("docs/configuration.md", "All keys", parts.join("\n\n"));
});

test.run();
