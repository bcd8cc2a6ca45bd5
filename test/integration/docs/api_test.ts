/** The API reference says what the types and their doc comments say: REWRITE=1 renews it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { readEntries } from "../../support/docs/api/entries.js";
import { CLIENT_OPTIONS, MARK, OPTIONS, pageOf } from "../../support/docs/api/page.js";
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
    .filter(({ name }) => OPTIONS.test(name))
    .flatMap(({ members }) => members.filter(({ summary }) => summary === ""));
  assert.equal([...new Set(bare.map(({ name, owner }) => `${owner}.${name}`))], []);
});

/** What signatures may name besides the exports: type parameters, and types of the platform and of peers. */
const FOREIGN = `V R T In Old Key Promise Partial Pick Record ReturnType Iterable Date URL Error AbortSignal
  Uint8Array ArrayBufferView ArrayBufferLike EventEmitter Keyv Driver AbstractLevel
  AbstractGetOptions AbstractDatabaseOptions`.split(/\s+/);

test("the page names every export, and nothing that a program cannot import", () => {
  const spans = [...page.matchAll(/`([^`]+)`|^### (\w+)/gm)].map(([, code, heading]) => code ?? heading ?? "");
  const words = new Set(spans.flatMap((span) => span.replace(/"[^"]*"/g, "").split(/\W+/)));
  const exported = entries.filter(({ modules }) => modules.length > 0).map(({ name }) => name);
  const unknown = [...words].filter((word) => /^[A-Z]/.test(word) && ![...exported, ...FOREIGN].includes(word));
  assert.equal(unknown, []);
  assert.equal(
    entries.map(({ name }) => name).filter((name) => !exported.includes(name) || !words.has(name)),
    [],
  );
});

test("the entries have every value that the built modules export", async () => {
  for (const module of new Set(entries.flatMap(({ modules }) => modules))) {
    const listed = entries.filter(({ modules }) => modules.includes(module)).map(({ name }) => name);
    const values = Object.keys(await import(module));
    assert.equal(
      values.filter((name) => name !== "default" && !listed.includes(name)),
      [],
      module,
    );
  }
});

test("the options that the page leaves to the page on client options are there", () => {
  const described = textOf("docs/reference/client-options.md");
  const options = entries.filter(({ name }) => name in CLIENT_OPTIONS).flatMap(({ members }) => members);
  assert.equal(
    options.map(({ name }) => name).filter((name) => !described.includes(`\n| \`${name}\` |`)),
    [],
  );
});

test("inherited methods are listed, and private ones are not", () => {
  const namesIn = (type: string): string[] =>
    entries.find(({ name }) => name === type)?.members.map(({ name }) => name) ?? [];
  for (const name of ["transaction", "put", "scan"]) assert.ok(namesIn("Client").includes(name), name);
  assert.not.match(namesIn("Client").join(), /#|constructor/);
  assert.equal(namesIn("RutileLevel"), ["constructor", "approximateSize"]);
});

test.run();
