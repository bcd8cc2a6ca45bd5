/**
 * Tells a file that works differently from one that only reads differently, so that moving a folder, renaming a
 * function or rewording a comment does not call for all its tests. The compiler and the tidy tests check such a change.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { transformSync } from "esbuild";

const OUTPUT_BYTES_MAX = 64 << 20;
/** Types of AssemblyScript are part of its programs, so its files compare as text. */
const TYPESCRIPT = /^(src|test|bench)\/.*\.ts$/;
/** What the runner reads in the head comment of a test. */
const TAGS = /^ \* @\w+.*|^\/\*\*.* @\w+.*/gm;
/** Most of a short file may be paths. A wrong pair does no harm, because its texts are compared. */
const FIND_RENAMES = "--find-renames=10%";
const IMPORT = /^(import|export)\b.*from"[^"]*"$/s;
const TOP_LEVEL = /^(?:export )?(?:async )?(?:function|class|const) (\w+)/;
const METHOD = /^ {2}(?:async )?(\w+)(?:<.*>)?\((?:.*|(?:\n {4}.*)+\n {2})\): /;
/** Not public fields, because their names may be stored or sent. */
const DECLARED = new RegExp(`${TOP_LEVEL.source}|${METHOD.source}`, "gm");
const PRIVATE = /(?<=\bprivate (?:\w+ )*)\w+(?=[?:(<]| =)/g;
const TEXT_OR_WORD = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`(?:[^`\\]|\\.)*`|\w+/gs;

type Normalize = (text: string) => string;

/** What two versions of a file may spell differently. */
interface Leeway {
  readonly withPaths: Normalize;
  /** Names that only one of the two trees declares. */
  readonly changedNames: ReadonlySet<string>;
}

/** Whether the word from `at` to `end` is a member of `this` or declares one. A key of that name may be stored. */
function isMember(code: string, at: number, end: number): boolean {
  const before = code.slice(Math.max(0, at - 16), at);
  if (/\bthis\.$/.test(before)) return true;
  return /[{;}](?:\w+ )?$/.test(before) && /[=;(]/.test(code.charAt(end));
}

/** Numbers the words of `code` that are `names`, or `members` of a class, in the order in which they first appear. */
function numbered(code: string, names: ReadonlySet<string>, members: ReadonlySet<string>): string {
  const numbers = new Map<string, string>();
  return code.replace(TEXT_OR_WORD, (word, at: number) => {
    if (!names.has(word) && !(members.has(word) && isMember(code, at, at + word.length)))
      return word;
    if (!numbers.has(word)) numbers.set(word, `$${numbers.size}`);
    return numbers.get(word) as string;
  });
}

/** Returns the JavaScript of a file without comments and local names, and its imports in one order. */
function programOf(text: string, { changedNames, withPaths }: Leeway): string {
  const { code: plain } = transformSync(text, {
    loader: "ts",
    minifyWhitespace: true,
    legalComments: "none",
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });
  const statements = withPaths(plain).trimEnd().split(";");
  const members = new Set(text.match(PRIVATE));
  const rest = statements.filter((statement) => !IMPORT.test(statement));
  // Imports come last, because their order must not decide the numbers.
  const all = numbered(
    [...rest, ...statements.filter((it) => IMPORT.test(it))].join(";"),
    changedNames,
    members,
  );
  const parts = all.split(";");
  const { code } = transformSync(parts.slice(0, rest.length).join(";"), {
    minifyIdentifiers: true,
  });
  return [...(text.match(TAGS) ?? []), ...parts.slice(rest.length).sort(), code].join(";");
}

/** Returns a function that takes the folders of `moved` files, and dots, out of the paths in a text. */
function withoutFoldersOf(moved: readonly string[]): Normalize {
  if (moved.length === 0) return (text) => text;
  const names = new Set(moved.flatMap((path) => path.match(/\w+(?=\/)/g) ?? []));
  const folders = new RegExp(`(?<![\\w.-])(?:${["\\.\\.?", ...names].join("|")})/`, "g");
  return (text) => text.replace(folders, "");
}

function worksAlike(path: string, old: string, text: string, leeway: Leeway): boolean {
  // Bytes that are no text cannot be compared as text.
  if (text.includes("\ufffd")) return false;
  if (leeway.withPaths(old) === leeway.withPaths(text)) return true;
  try {
    return TYPESCRIPT.test(path) && programOf(old, leeway) === programOf(text, leeway);
  } catch {
    // A name that is also a keyword cannot be numbered.
    return false;
  }
}

function compiled(path: string): string {
  return path.replace(/\.ts$/, ".js");
}

/** Returns the names that the source declares in a commit, or with "--untracked" in the working tree. */
function declaredIn(root: string, tree: string): Set<string> {
  const options = { cwd: root, encoding: "utf8", maxBuffer: OUTPUT_BYTES_MAX } as const;
  const { stdout } = spawnSync("git", ["grep", "-h", "-e", "", tree, "--", "src/*.ts"], options);
  return new Set([...stdout.matchAll(DECLARED)].map(([, name, method = ""]) => name ?? method));
}

/** Returns the `paths` of the repository at `root` but those that work as they did in the commit `base`. */
export function workingDifferently(root: string, base: string, paths: readonly string[]): string[] {
  const git = (...args: string[]): string =>
    execFileSync("git", args, { cwd: root, encoding: "utf8", maxBuffer: OUTPUT_BYTES_MAX });
  const pairs = git("diff", "--name-status", FIND_RENAMES, "-l0", "--diff-filter=MR", base)
    .split("\n")
    .map((line) => line.split("\t"))
    .map(([, from = "", to = from]) => ({ from, to }))
    // Git quotes an unusual name, and that file then counts as changed.
    .filter(({ to }) => to !== "" && existsSync(join(root, to)));
  const withPaths = withoutFoldersOf(
    pairs.flatMap(({ from, to }) => (from === to ? [] : [from, to])),
  );
  const renamed = pairs
    .flatMap(({ from, to }) => [[from, to] as const, [compiled(from), compiled(to)] as const])
    .map(([from, to]) => [`/${basename(from)}"`, `/${basename(to)}"`] as const)
    .filter(([from, to]) => from !== to);
  const [before, after] = [declaredIn(root, base), declaredIn(root, "--untracked")];
  const changedNames = new Set(
    [...before, ...after].filter((it) => before.has(it) !== after.has(it)),
  );
  const alike = pairs.filter(({ from, to }) => {
    const [old, text] = [git("show", `${base}:${from}`), readFileSync(join(root, to), "utf8")];
    const followed = renamed.reduce((code, names) => code.replaceAll(...names), old);
    return [old, followed].some((each) => worksAlike(to, each, text, { changedNames, withPaths }));
  });
  const unchanged = new Set(alike.flatMap(({ from, to }) => [from, to]));
  return paths.filter((path) => !unchanged.has(path));
}
