/** A class has a name of its own, and an export has a user. The rules compare words, not bindings. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesBelow, textOf } from "./sources.js";

/** The text of each file by its path, without comments. */
type Texts = ReadonlyMap<string, string>;

/** What package.json publishes: users outside this project import these names. */
const PUBLISHED = new Set([
  "src/client/index.ts",
  "src/client/txn/index.ts",
  "src/open/index.ts",
  "src/open/keyv.ts",
  "src/open/level.ts",
  "src/open/unstorage.ts",
  "src/testing/index.ts",
]);

/** Published classes keep their names, although types elsewhere have them too. */
const PUBLISHED_CLASSES = new Set(["src/client/pairs/batch.ts", "src/client/txn/snapshot.ts"]);

const COMMENT = /^\s*(\/\*\*[\s\S]*?\*\/|\/\/.*)/gm;
const CLASS = /^(?:export )?(?:abstract )?class (\w+)/gm;
const EXPORTED_TYPE = /^export (?:interface|type) (\w+)/gm;
const EXPORTED_VALUE = /^export (?:abstract |async )?(?:class|const|function\*?|let) (\w+)/gm;
const RE_EXPORT = /^export (?:type )?\{[^}]*\} from .*/gm;

const TEXTS: Texts = new Map(
  ["src", "test", "bench"]
    .flatMap((folder) => [".ts", ".cts", ".mjs"].flatMap((ending) => filesBelow(folder, ending)))
    .map((path) => [path, textOf(path).replace(COMMENT, "")]),
);

function declared(texts: Texts, pattern: RegExp): { name: string; path: string }[] {
  return [...texts]
    .filter(([path]) => path.startsWith("src/") && path.endsWith(".ts"))
    .flatMap(([path, text]) => [...text.matchAll(pattern)].map((match) => ({ name: match[1] as string, path })));
}

/** Returns the classes of src whose name another class or an exported type has too. */
function sharedNames(texts: Texts): string[] {
  const classes = declared(texts, CLASS);
  const types = declared(texts, EXPORTED_TYPE);
  return classes.flatMap(({ name, path }) =>
    (PUBLISHED_CLASSES.has(path) ? classes : [...classes, ...types])
      .filter((other) => other.name === name && other.path !== path)
      .map((other) => `${name}: ${path} and ${other.path}`),
  );
}

/**
 * Returns the exports of src that no other file names. Passing a name on in an index is no use. A type
 * may be exported for its own file's signatures alone, so that callers can name it.
 */
function deadExports(texts: Texts): string[] {
  const filesNaming = new Map<string, number>();
  for (const [path, text] of texts) {
    const uses = PUBLISHED.has(path) ? text : text.replace(RE_EXPORT, "");
    for (const word of new Set(uses.match(/\w+/g))) {
      filesNaming.set(word, (filesNaming.get(word) ?? 0) + 1);
    }
  }
  const isAlone = ({ name }: { name: string }): boolean => filesNaming.get(name) === 1;
  const types = declared(texts, EXPORTED_TYPE)
    .filter(isAlone)
    .filter(({ name, path }) => texts.get(path)?.match(new RegExp(`\\b${name}\\b`, "g"))?.length === 1);
  const values = declared(texts, EXPORTED_VALUE).filter(isAlone);
  return [...values, ...types].map(({ name, path }) => `${path}: ${name}`);
}

test("no class shares its name with another class or an exported type", () => {
  assert.ok(declared(TEXTS, CLASS).length > 100, "the scan found no classes");
  assert.is(sharedNames(TEXTS).join("\n"), "");
});

test("every export has a user", () => {
  assert.is(deadExports(TEXTS).join("\n"), "");
});

test("the rules notice a shared name and a dead export", () => {
  const texts = new Map([
    ["src/a/one.ts", "export class Twice {}\nexport const idle = 1;\nexport type Unused = 1;"],
    ["src/a/index.ts", 'export { idle, Twice } from "./one.js";'],
    ["src/b/two.ts", "class Twice {}\nexport type Own = 1;\nlet own: Own;"],
  ]);
  assert.is(sharedNames(texts)[0], "Twice: src/a/one.ts and src/b/two.ts");
  assert.equal(deadExports(texts), ["src/a/one.ts: idle", "src/a/one.ts: Unused"]);
});

test.run();
