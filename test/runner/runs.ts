/**
 * Finds the test files and their runs. A run is one file with one variant.
 *
 * A file's head comment may say
 *   @variants NAME=a,b,c   a run for each value of an environment variable; the gate takes the first
 *   @quick NAME=value      what the gate runs it with, in place of the variants
 *   @full                  it takes long, so the gate has it only if sets.ts names it
 *   @optional              it needs programs that no script installs, so it is in no set
 *   @timeout SECONDS       limit of one run (default 300); times.ts raises it for a run that is recorded as long
 *   @cluster               runs several servers, so few of these run at once
 *   @registry              talks to the package registry, and so keeps NODE_EXTRA_CA_CERTS
 *   @alone                 shares no process: it is slow, or measures or changes its process
 *   @exclusive             nothing else runs beside it
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../tidy/sources.js";

/** Head comments are not part of the build, and the build keeps the files of deleted tests. */
const SOURCES = join(ROOT, "test");
const TAGS = ["full", "optional", "cluster", "registry", "alone", "exclusive"] as const;
const TIMEOUT_DEFAULT_SECONDS = 300;

export interface Variant {
  readonly variable: string;
  readonly value: string;
}

export interface TestFile {
  /** Below test, without the extension. */
  readonly path: string;
  readonly tags: ReadonlySet<(typeof TAGS)[number]>;
  readonly timeoutMs: number;
  readonly variants: readonly Variant[];
  readonly quick: Variant | undefined;
}

export interface Run {
  readonly file: TestFile;
  readonly variant: Variant | undefined;
}

function readHead(path: string): TestFile {
  const head = readFileSync(join(SOURCES, `${path}.ts`), "utf8").slice(0, 2000);
  const variantsOf = (tag: string): Variant[] => {
    const [, variable = "", values] = new RegExp(`@${tag} (\\w+)=(\\S+)`).exec(head) ?? [];
    return values?.split(",").map((value) => ({ variable, value })) ?? [];
  };
  return {
    path,
    tags: new Set(TAGS.filter((tag) => new RegExp(`@${tag}\\b`).test(head))),
    timeoutMs: 1000 * Number(/@timeout (\d+)/.exec(head)?.[1] ?? TIMEOUT_DEFAULT_SECONDS),
    variants: variantsOf("variants"),
    quick: variantsOf("quick")[0],
  };
}

export const TEST_FILES: readonly TestFile[] = readdirSync(SOURCES, { recursive: true })
  .flatMap((path) => /^.*_test(?=\.ts$)/.exec(String(path)) ?? [])
  .sort()
  .map(readHead);

/** Returns a run for each variant of a file, or its only run. */
export function runsOf(file: TestFile): Run[] {
  const variants = file.variants.length > 0 ? file.variants : [undefined];
  return variants.map((variant) => ({ file, variant }));
}

export function firstRunOf(file: TestFile): Run {
  return { file, variant: file.quick ?? file.variants[0] };
}

/** Returns the name by which filters and recorded times know a run. */
export function nameOf({ file, variant }: Run): string {
  return variant === undefined ? file.path : `${file.path} [${variant.value}]`;
}

export function matches(run: Run, filters: readonly string[]): boolean {
  return filters.some((filter) => nameOf(run).includes(filter));
}
