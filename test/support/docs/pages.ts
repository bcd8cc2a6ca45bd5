/** Pages of the manual as tests read them: their code blocks, and sections that tests write. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { filesBelow, ROOT } from "../../tidy/sources.js";
import { textAt } from "../history.js";

/** The README and the pages below docs. */
export const PAGES: readonly string[] = ["README.md", ...filesBelow("docs", ".md")];

/** A new user's way, which a project that has installed the package goes as a whole. */
export const TOUR = "docs/guide/getting-started.md";

export interface CodeBlock {
  readonly page: string;
  /** Of its first line, from 1. */
  readonly line: number;
  /** What stands after the opening fence: js, sh, toml, console, text. */
  readonly language: string;
  readonly text: string;
}

/** Returns the fenced blocks of `page`, or those in one language. With `commit`, the page is read from history. */
export function blocksOf(page: string, language?: string, commit?: string): CodeBlock[] {
  const text = commit === undefined ? readFileSync(join(ROOT, page), "utf8") : textAt(commit, page);
  const blocks = [...text.matchAll(/^```(\w*)\n([\s\S]*?)^```$/gm)].map((match) => ({
    page,
    line: text.slice(0, match.index).split("\n").length + 1,
    language: match[1] as string,
    text: match[2] as string,
  }));
  return blocks.filter((block) => language === undefined || block.language === language);
}

/** Returns the name in a first line such as `// db.mjs`. Such a block is a file that test/hosts runs. */
export function fileNameOf({ text }: CodeBlock): string | undefined {
  return /^\/\/ (\S+\.[cm]?[jt]s)\n/.exec(text)?.[1];
}

/** Compiles files of `folder` as strict TypeScript, into JavaScript beside them. Throws if a type is wrong. */
export function compileStrictly(folder: string, files: readonly string[]): void {
  const flags = ["--ignoreConfig", "--strict", "--target", "es2023", "--module", "nodenext", "--types", "node"];
  execFileSync(join(ROOT, "node_modules/.bin/tsc"), [...flags, "--rootDir", ".", ...files], {
    cwd: folder,
    stdio: "inherit",
  });
}

/** Returns what the program says that it prints, one entry a line. */
export function promised(program: string): string[] {
  return program.split("\n").flatMap((line) => line.split("// → ")[1]?.split(" → ") ?? []);
}

/** Returns the text of a page below a second-level heading, up to the next one. */
export function sectionOf(page: string, heading: string): string {
  const text = readFileSync(join(ROOT, page), "utf8");
  const start = text.indexOf(`\n## ${heading}\n`);
  assert.ok(start >= 0, `${page} has a section "${heading}"`);
  const body = start + `\n## ${heading}\n`.length;
  const end = text.indexOf("\n## ", body);
  return text.slice(body, end < 0 ? text.length : end);
}

/** Compares a section with what the code says; REWRITE=1 writes it. */
export function assertSection(page: string, heading: string, expected: string): void {
  const found = sectionOf(page, heading);
  if (process.env.REWRITE === "1") {
    const path = join(ROOT, page);
    const text = readFileSync(path, "utf8");
    writeFileSync(
      path,
      text.replace(`\n## ${heading}\n${found}`, () => `\n## ${heading}\n\n${expected}\n`),
    );
    return;
  }
  const hint = `${page}, "${heading}": REWRITE=1 before this test renews it`;
  assert.is(found.trim(), expected.trim(), hint);
}
