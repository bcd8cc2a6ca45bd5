/**
 * Turns test files into the processes that run them. Files of SHARING folders share processes, whose
 * start takes longer than most of them; all others, and those with @seconds, @waits, @cluster,
 * @exclusive or @alone, have one each. A process loads one RocksDB, so files that share one open the binding "auto".
 *
 * A file's head comment may say
 *   @variants NAME=a,b,c   run the file once for each value of an environment variable; --quick
 *                          takes the first
 *   @quick NAME=value      what --quick runs it with, in place of the variants
 *   @full                  --quick and --slow leave it out
 *   @timeout SECONDS       limit of one run (default 300)
 *   @seconds SECONDS       about what it takes: the longest begin first, so that no lane ends alone
 *   @waits                 waits more than it computes: two of these share a core
 *   @cluster               the same, but runs several servers: at most one of these for each core
 *   @registry              talks to the package registry, and so keeps NODE_EXTRA_CA_CERTS
 *   @alone                 measures or changes its process, so it needs its own
 *   @exclusive             nothing else runs beside it
 */
import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("..", import.meta.url));
/** Head comments are not part of the build. */
const SOURCES = join(ROOT, "../../../test");
const TOGETHER = join(ROOT, "runner/together.js");
const SHARING =
  /^(unit|compat|golden|diff|tidy|integration\/(cli|client|rpc|pd(?!\/dashboard)|pd_client|store\/server))\//;
/** A newcomer should not wait for these, so --quick leaves them to --slow, which every gate runs. */
const SLOW = [
  "integration/",
  "interop/",
  ...[
    "cli/data_",
    "rpc/ipc/",
    "engine/lock_values",
    "engine/range_cache",
    "engine/external_storage/",
    "pd/schedule/shrink",
    "sim/",
  ].map((name) => `unit/${name}`),
];
/** Those of them that show that a server, open(), locks, queues and backups work on this machine. */
const FIRST_STEPS = [
  "tools/backup/round_trip",
  "client/rawkv",
  "locks/calls",
  "node/npm_start",
  "open/calls",
  "queue/calls",
  "store/server/batch/commands",
].map((name) => `integration/${name}_test`);
/** Files that share a process. */
const TOGETHER_MAX = 16;
/** About what one of them takes, at most. */
export const LIGHT_SECONDS = 3;
/** The end of a run's name, or of a filter, that names a variant. */
const VARIANT = / \[.*$/;
const TIMEOUT_DEFAULT_SECONDS = 300;

/** What the command line asks for. */
export interface Choice {
  readonly filters: readonly string[];
  readonly title: string | undefined;
  readonly part: "all" | "quick" | "slow" | "rest";
  /** The longest stall that is injected; 0 = none. */
  readonly stallMaxMs: number;
}

export interface Job {
  /** What node runs: a program and its arguments. */
  readonly line: readonly string[];
  readonly name: string;
  readonly env: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  /** About what it takes, s. */
  readonly weight: number;
  /** Cores that it keeps busy. */
  readonly cores: number;
  readonly isCluster: boolean;
  readonly exclusive: boolean;
  readonly needsRegistry: boolean;
  readonly stallMaxMs: number;
  /** Runs only the cases with this in their title. */
  readonly title: string | undefined;
  /** The jobs that this one runs in one process; a single file has none. */
  readonly members: readonly Job[];
  /** Whether it may be one of those. */
  readonly isLight: boolean;
}

/** Returns the names of all tests; what is left in the build of a deleted one does not count. */
function findTests(folder = SOURCES): string[] {
  const found: string[] = [];
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) found.push(...findTests(path));
    else if (entry.name.endsWith("_test.ts")) {
      found.push(relative(SOURCES, path).replace(/\.ts$/, ""));
    }
  }
  return found.sort();
}

type Variant = readonly [variable: string, value: string];

/** Returns the runs of a file in `part`, as its head says; undefined is a run without a variable. */
function variantsOf(
  head: string,
  part: Exclude<Choice["part"], "slow">,
): readonly (Variant | undefined)[] {
  const [, name, values] = /@variants (\w+)=(\S+)/.exec(head) ?? [];
  const all =
    name === undefined || values === undefined
      ? [undefined]
      : values.split(",").map((each): Variant => [name, each]);
  if (part === "all") return all;
  if (/@full\b/.test(head)) return part === "quick" ? [] : all;
  const [, only, value] = /@quick (\w+)=(\S+)/.exec(head) ?? [];
  if (only !== undefined && value !== undefined) return part === "quick" ? [[only, value]] : all;
  return part === "quick" ? all.slice(0, 1) : all.slice(1);
}

/** Returns the runs of a file that are asked for: none, one, or one for each variant. */
function jobsOf(name: string, { filters, title, part, stallMaxMs }: Choice): Job[] {
  const isNamed = filters.some((filter) => name.includes(filter.replace(VARIANT, "")));
  const isSlow = SLOW.some((start) => name.startsWith(start)) && !FIRST_STEPS.includes(name);
  if (isSlow ? part === "quick" && !isNamed : part === "slow") return [];
  const head = readFileSync(join(SOURCES, `${name}.ts`), "utf8").slice(0, 2000);
  const timeout = Number(/@timeout (\d+)/.exec(head)?.[1] ?? TIMEOUT_DEFAULT_SECONDS);
  const weight = Number(/@seconds (\d+)/.exec(head)?.[1] ?? 0);
  const exclusive = /@exclusive\b/.test(head);
  const needsRegistry = /@registry\b/.test(head);
  const isCluster = /@cluster\b/.test(head);
  const cores = isCluster || /@waits\b/.test(head) ? 0.5 : 1;
  const line = [join(ROOT, `${name}.js`)];
  const isSmall = SHARING.test(name) && !/@(seconds|waits|cluster|exclusive|alone)\b/.test(head);
  const isLight = isSmall && title === undefined && process.env.SEED === undefined;
  const timeoutMs = timeout * 1000;
  const base = {
    line,
    timeoutMs,
    weight,
    cores,
    isCluster,
    exclusive,
    needsRegistry,
    stallMaxMs,
    title,
    isLight,
    members: [],
  };
  const variants = variantsOf(
    head,
    part === "slow" ? "quick" : part === "quick" && isNamed ? "all" : part,
  );
  return variants.map((variant) => {
    if (variant === undefined) return { ...base, name, env: {} };
    const [variable, value] = variant;
    return { ...base, name: `${name} [${value}]`, env: { [variable]: value } };
  });
}

/** Returns the runs that are asked for, a file each. */
export function jobsFor(choice: Choice): Job[] {
  const wanted = choice.filters.filter((filter) => filter[0] !== "!");
  const unwanted = choice.filters.flatMap((filter) => (filter[0] === "!" ? [filter.slice(1)] : []));
  const matches = ({ name }: Job, filters: readonly string[]): boolean =>
    filters.some((filter) => name.includes(filter));
  return findTests()
    .flatMap((name) => jobsOf(name, choice))
    .filter((job) => (wanted.length === 0 || matches(job, wanted)) && !matches(job, unwanted));
}

/** Returns the filters that choose no run of any part. */
export function unmatched(filters: readonly string[]): string[] {
  const wanted = filters.filter((filter) => filter[0] !== "!");
  const all = { filters: wanted, title: undefined, stallMaxMs: 0 };
  // A run of @quick may have a name that no other has.
  const runs = [
    ...jobsFor({ ...all, part: "all" }),
    ...jobsFor({ ...all, filters: [], part: "quick" }),
  ];
  return wanted.filter((filter) => !runs.some(({ name }) => name.includes(filter)));
}

/** Returns one job that runs all `members`, which have the same environment. */
function together(members: readonly Job[]): Job {
  const [first] = members as [Job];
  if (members.length === 1) return first;
  const line = [TOGETHER, ...members.flatMap((job) => job.line)];
  const name = `${first.name} and ${members.length - 1} more`;
  const timeoutMs = 2 * Math.max(...members.map((job) => job.timeoutMs));
  return { ...first, name, line, members, timeoutMs, weight: LIGHT_SECONDS * members.length };
}

/** Returns the jobs with the light ones joined, folder by folder. */
export function joined(jobs: readonly Job[]): Job[] {
  const lists: Job[][] = [];
  const open = new Map<string, Job[]>();
  for (const job of jobs) {
    const kind = job.isLight ? `${job.name.split("/")[0]} ${JSON.stringify(job.env)}` : job.name;
    const list = open.get(kind) ?? [];
    if (list.push(job) === 1) lists.push(list);
    open.set(kind, list.length < TOGETHER_MAX ? list : []);
  }
  return lists.map(together);
}
