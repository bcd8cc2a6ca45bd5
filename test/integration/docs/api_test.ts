/** The API reference says what the types and their doc comments say: REWRITE=1 renews it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { readEntries } from "../../support/docs/api/entries.js";
import { MARK, pageOf } from "../../support/docs/api/page.js";
import { ROOT, textOf } from "../../tidy/sources.js";

const PAGE = "docs/reference/api.md";
const entries = readEntries();
const page = textOf(PAGE).split(MARK)[0] + pageOf(entries);

test("the page is up to date", () => {
  if (process.env.REWRITE === "1") writeFileSync(join(ROOT, PAGE), page);
  else assert.fixture(textOf(PAGE), page, `${PAGE}: REWRITE=1 before this test renews it`);
});

test("no two headings have the same anchor", () => {
  const headings: string[] = page.toLowerCase().match(/(?<=^#+ ).*/gm) ?? [];
  assert.equal(
    headings.filter((heading, i) => headings.indexOf(heading) !== i),
    [],
  );
});

test("every option has a comment", () => {
  const bare = entries
    .filter(({ name }) => /(Options|Config|Filter)$/.test(name))
    .flatMap(({ members }) => members.filter(({ comment }) => comment === ""));
  assert.equal([...new Set(bare.map(({ name, owner }) => `${owner}.${name}`))], []);
});

test("inherited methods are listed, and private ones are not", () => {
  const namesIn = (type: string): string[] =>
    entries.find(({ name }) => name === type)?.members.map(({ name }) => name) ?? [];
  for (const name of ["transaction", "put", "scan"]) assert.ok(namesIn("Client").includes(name), name);
  assert.not.match(namesIn("Client").join(), /#|constructor/);
  assert.equal(namesIn("RutileLevel"), ["constructor", "approximateSize"]);
});

test.run();
