/**
 * Tells a file that works differently from one that only reads differently, so that moving a folder or
 * rewording its comments does not call for all its tests. The compiler and the tidy tests check such a change.
 */
import { execFileSync } from "node:child_process";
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

type Normalize = (text: string) => string;

/** Returns the JavaScript of a file without comments, and its imports in one order. */
function programOf(text: string, withPaths: Normalize): string {
  const { code } = transformSync(text, {
    loader: "ts",
    minifyWhitespace: true,
    legalComments: "none",
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
  });
  const statements = withPaths(code).trimEnd().split(";");
  const imports = statements.filter((statement) => IMPORT.test(statement)).sort();
  const rest = statements.filter((statement) => !IMPORT.test(statement));
  return [...(text.match(TAGS) ?? []), ...imports, ...rest].join(";");
}

/** Returns a function that takes the folders of `moved` files, and dots, out of the paths in a text. */
function withoutFoldersOf(moved: readonly string[]): Normalize {
  if (moved.length === 0) return (text) => text;
  const names = new Set(moved.flatMap((path) => path.match(/\w+(?=\/)/g) ?? []));
  const folders = new RegExp(`(?<![\\w.-])(?:${["\\.\\.?", ...names].join("|")})/`, "g");
  return (text) => text.replace(folders, "");
}

function worksAlike(path: string, old: string, text: string, withPaths: Normalize): boolean {
  // Bytes that are no text cannot be compared as text.
  if (text.includes("\ufffd")) return false;
  if (withPaths(old) === withPaths(text)) return true;
  return TYPESCRIPT.test(path) && programOf(old, withPaths) === programOf(text, withPaths);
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
    .map(({ from, to }) => [`/${basename(from)}"`, `/${basename(to)}"`] as const)
    .filter(([from, to]) => from !== to);
  const alike = pairs.filter(({ from, to }) => {
    const [old, text] = [git("show", `${base}:${from}`), readFileSync(join(root, to), "utf8")];
    const followed = renamed.reduce((code, names) => code.replaceAll(...names), old);
    return [old, followed].some((each) => worksAlike(to, each, text, withPaths));
  });
  const unchanged = new Set(alike.flatMap(({ from, to }) => [from, to]));
  return paths.filter((path) => !unchanged.has(path));
}
