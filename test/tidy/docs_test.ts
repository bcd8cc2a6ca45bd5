/**
 * Documentation that names a path, a script or a file names one that exists, and so do comments that
 * refer to documentation.
 */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesBelow, ROOT, textOf } from "./sources.js";

/** Files whose comments may refer to a page. */
const SOURCES = [
  ...["src", "test", "bench", "assembly"].flatMap((folder) => filesBelow(folder, ".ts")),
  ...["proto", "test"].flatMap((folder) =>
    ["mjs", "proto", "go", "rs"].flatMap((ending) => filesBelow(folder, ending)),
  ),
  ".ci/run",
  "package.json",
];

const PAGES = filesBelow(".", ".md");
const SCRIPTS = Object.keys((JSON.parse(textOf("package.json")) as { scripts: Record<string, string> }).scripts);

function proseOf(page: string): string {
  return textOf(page).replace(/```[\s\S]*?```/g, "");
}

/** Returns "page: match" for each first group of `pattern` that `exists` refuses. */
function missing(
  pattern: RegExp,
  exists: (match: string, page: string) => boolean,
  read: (page: string) => string = proseOf,
): string {
  const problems: string[] = [];
  for (const page of PAGES) {
    for (const match of read(page).matchAll(pattern)) {
      if (!exists(match[1] as string, page)) problems.push(`${page}: ${match[1]}`);
    }
  }
  return problems.join("\n");
}

test("one title a page", () => {
  const wrong = PAGES.filter((page) => (proseOf(page).match(/^# /gm) ?? []).length !== 1);
  assert.is(wrong.join("\n"), "");
});

test("paths in backticks exist", () => {
  const pattern = /`((?:src|docs|test|bench|proto|assembly|\.ci)\/(?![\w/]*\bx[._])[\w./-]*)`/g;
  assert.is(
    missing(pattern, (path) => existsSync(join(ROOT, path))),
    "",
  );
});

test("the README of a folder names files that exist", () => {
  const has = (name: string, page: string): boolean => {
    const folder = dirname(page);
    // A bare name sends the reader into this folder. A test, or a name with a folder, may be anywhere.
    const scope = /\/|_test/.test(name) ? "" : `${folder}/`;
    return (
      existsSync(join(ROOT, folder, name)) ||
      SOURCES.some((path) => path.startsWith(scope) && `/${path}`.endsWith(`/${name}`))
    );
  };
  const read = (page: string): string => (page.endsWith("/README.md") ? proseOf(page) : "");
  assert.is(missing(/(?<![\w./*<>{}-])((?:[\w.]+\/)*(?!x[._]|_)\w+\.ts)\b/g, has, read), "");
});

/** Returns the names by which links reach the headings of a page, as GitHub makes them. */
function anchorsOf(page: string): Set<string> {
  const headings = [...proseOf(page).matchAll(/^#+ (.+)$/gm)].map((match) => match[1] as string);
  return new Set(
    headings.map((heading) =>
      heading
        .toLowerCase()
        .replace(/[^\w\s-]/g, "")
        .replaceAll(" ", "-"),
    ),
  );
}

/** Whether "path#anchor", either part of which may be missing, exists as seen from a file. */
function linkExists(link: string, from: string): boolean {
  const [path = "", anchor] = link.split("#");
  const target = path === "" ? from : join(dirname(from), path);
  if (!existsSync(join(ROOT, target))) return false;
  return anchor === undefined || anchorsOf(target).has(anchor);
}

test("links to files and headings exist", () => {
  assert.is(missing(/\]\(([^):]+)\)/g, linkExists), "");
});

test("comments refer to pages and headings that exist", () => {
  const problems: string[] = [];
  for (const file of SOURCES) {
    const text = textOf(file);
    for (const [link] of text.matchAll(/(?<![\w./-])(?:[\w.-]+\/)*[\w-]+\.md\b(?:#[\w-]+)?/g)) {
      const found = linkExists(link, "README.md") || linkExists(link, file);
      if (!found) problems.push(`${file}: ${link}`);
    }
    // A document by its nickname and a number: nobody could find it.
    for (const [cited] of text.matchAll(/\b(?:semantics|bad-input|design|house) (?:§ ?)?[A-Z]?\d/gi)) {
      problems.push(`${file}: ${cited}`);
    }
  }
  assert.is(problems.join("\n"), "");
});

test("the README has every page in its table, and takes its figures from the page on performance", () => {
  const readme = textOf("README.md");
  const lost = filesBelow("docs", ".md").filter((page) => !readme.includes(`](${page}) |`));
  assert.is(lost.join("\n"), "");
  const speed = readme.split("\n## ").find((part) => part.startsWith("Speed\n")) ?? "";
  assert.match(speed, "](docs/reference/performance.md)");
  const figures = speed.match(/(?<=\| )\d[^|]*(?= \|)/g) ?? [];
  assert.ok(figures.length > 0, "the README has headline figures");
  const measured = textOf("docs/reference/performance.md");
  assert.is(
    figures.filter((figure) => !measured.includes(`| ${figure} |`) && !measured.includes(`| ${figure} (`)).join("\n"),
    "",
  );
});

test("the manual has at most 45,000 words, as `wc -w` counts them", () => {
  const counts = ["README.md", ...filesBelow("docs", ".md")].map((page) => textOf(page).match(/\S+/g)?.length ?? 0);
  const words = counts.reduce((sum, count) => sum + count, 0);
  assert.ok(words <= 45_000, `README.md and docs have ${words} words: shorten a page, or move details beside the code`);
});

test("the guide to collections has at most 1,500 words", () => {
  const words = textOf("docs/guide/collections.md").match(/\S+/g)?.length ?? 0;
  assert.ok(words <= 1500, `docs/guide/collections.md has ${words} words: shorten it`);
});

test("npm scripts exist", () => {
  const pattern = /npm run (?:--silent )?([\w:]+)/g;
  assert.is(
    missing(pattern, (script) => SCRIPTS.includes(script), textOf),
    "",
  );
});

test("commands name tests, benches and programs that exist", () => {
  const tests = filesBelow("test", "_test.ts");
  const benches = filesBelow("bench", ".ts");
  const lost: string[] = [];
  for (const page of PAGES) {
    const text = textOf(page);
    const commands = /(?:test\/run\.js|npm run bench --)((?: +(?:[\w/]+|'!\w+'))+)/g;
    for (const [command, names = ""] of text.matchAll(commands)) {
      const files = command.startsWith("npm") ? benches : tests;
      // Words after two spaces explain the command.
      for (const name of (names.trim().split("  ")[0] as string).split(" ")) {
        const part = name.replace(/^'!|'$/g, "");
        if (!files.some((path) => path.includes(part))) lost.push(`${page}: ${name}`);
      }
    }
    for (const [, program] of text.matchAll(/\bbuild\/js\/((?:src|test|bench)\/[\w/]+)\.js/g)) {
      if (!existsSync(join(ROOT, `${program}.ts`))) lost.push(`${page}: ${program}`);
    }
  }
  assert.is(lost.join("\n"), "");
});

test("every room has a README, or else each of its folders", () => {
  const folders = new Set(
    filesBelow("src", ".ts").flatMap((path) => /^src\/((format|rpc|store|tools)\/)?\w+(?=\/)/.exec(path)?.[0] ?? []),
  );
  const without = [...folders].filter((folder) => !existsSync(join(ROOT, folder, "README.md")));
  assert.is(without.join("\n"), "");
});

test.run();
