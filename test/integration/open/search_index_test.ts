/**
 * search-index on `rutile/level` in a directory: a real program, with thousands of calls at once. Its answers are
 * compared with those that it gives on LevelDB, and with a walk through the documents.
 */
import { deepEqual, ok } from "node:assert/strict";
import { type EventEmitter, once } from "node:events";
import { test } from "uvu";
import { RutileLevel } from "../../../src/open/level.js";
import { testPrng } from "../../support/seeds.js";
import { tmpDir } from "../../support/tmp.js";

interface Document {
  readonly _id: string;
  readonly text: string;
}

/** The package has no types. */
interface Index {
  readonly INDEX: { readonly STORE: { close(): Promise<void> } };
  readonly EVENTS: EventEmitter;
  readonly VERSION_VALIDATED: Promise<unknown>;
  PUT(documents: readonly Document[]): Promise<unknown>;
  DELETE(...ids: string[]): Promise<unknown>;
  DOCUMENT_COUNT(): Promise<number>;
  DICTIONARY(): Promise<string[]>;
  SEARCH(words: readonly string[], options: object): Promise<{ RESULT: { _doc: Document }[] }>;
}

const PACKAGE: string = "search-index";
const { SearchIndex }: { SearchIndex: new (options: object) => Index } = await import(PACKAGE);
const DOCUMENTS = 2000;

async function openIndex(options: object): Promise<Index> {
  const index = new SearchIndex(options);
  // Until it is ready it has not scanned its fields, and finds nothing.
  await Promise.all([index.VERSION_VALIDATED, once(index.EVENTS, "ready")]);
  return index;
}

test("search-index loads, searches and deletes among 2,000 documents, also after a new open", async () => {
  const prng = testPrng(1);
  // As in a language, few words are frequent and most are rare.
  const word = (): string => `w${prng.below(prng.pick([10, 200, 3000]))}`;
  const documents = Array.from({ length: DOCUMENTS }, (_, i) => ({
    _id: `d${DOCUMENTS + i}`,
    text: Array.from({ length: 12 }, word).join(" "),
  }));
  const queries = [["w0"], ["w1", "w2"], ["missing"], ...Array.from({ length: 4 }, () => [word()])];
  const onRutile = { name: tmpDir("search"), Level: RutileLevel };
  const onLevelDb = await openIndex({ name: tmpDir("leveldb") });
  let index = await openIndex(onRutile);
  const compare = async (expected: readonly Document[]): Promise<void> => {
    deepEqual(await index.DOCUMENT_COUNT(), expected.length);
    deepEqual(await index.DICTIONARY(), await onLevelDb.DICTIONARY());
    for (const words of queries) {
      const options = { DOCUMENTS: true, PAGE: { NUMBER: 0, SIZE: DOCUMENTS } };
      const found = await index.SEARCH(words, options);
      deepEqual(found, await onLevelDb.SEARCH(words, options));
      deepEqual(
        found.RESULT.map(({ _doc }) => _doc).sort((a, b) => a._id.localeCompare(b._id)),
        expected.filter(({ text }) => words.every((one) => text.split(" ").includes(one))),
      );
    }
  };
  try {
    ok(index.INDEX.STORE instanceof RutileLevel);
    for (const each of [index, onLevelDb]) await each.PUT(structuredClone(documents));
    await compare(documents);
    for (const each of [index, onLevelDb]) await each.DELETE(...documents.slice(0, 50).map(({ _id }) => _id));
    await index.INDEX.STORE.close();
    index = await openIndex(onRutile);
    await compare(documents.slice(50));
  } finally {
    for (const each of [index, onLevelDb]) await each.INDEX.STORE.close();
  }
});

test.run();
