/** The flags of the benches `client`, `sql` and `steady`, which choose what is measured and for how long. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { librocksdbPresent } from "../../src/engine/index.js";
import { ROOT } from "../../test/support/interop.js";
import { type BenchContext, type Flags, UsageError } from "../harness.js";

/** The bindings by their names in the table, and as values of `engine.binding`. */
export const BINDINGS = { librocksdb: "librocksdb", npm: "rocksdb" } as const;

export type Binding = keyof typeof BINDINGS;

export interface GoalOptions {
  /** Undefined: the rows that have goals. */
  readonly rows: readonly string[] | undefined;
  readonly bindings: readonly Binding[];
  /** Built checkouts whose command line is the server. */
  readonly builds: readonly string[];
  readonly connections: readonly number[];
  /** Whether etcd, the floor and TiDB's embedded store are measured too. */
  readonly hasPeers: boolean;
  readonly hasWarmUp: boolean;
  readonly rounds: number;
  readonly seconds: number;
  readonly records: number;
  /** Undefined: each row has its own number. */
  readonly threads: number | undefined;
}

const FULL = { rounds: 3, seconds: 3, records: 100_000, connections: "4,128" };
const QUICK = { rounds: 2, seconds: 1.5, records: 100_000, connections: "4" };
const SMOKE = { rounds: 1, seconds: 0.02, records: 200, connections: "4" };
const SMOKE_THREADS = 2;

/** Returns the program of a built checkout. */
export function programOf(build: string): string {
  return join(build, "build/app/src/cli/main.js");
}

export function positive(flag: keyof Flags, text: string | number): number {
  const value = Number(text);
  const isWhole = flag === "seconds" || Number.isSafeInteger(value);
  if (value > 0 && isWhole) return value;
  throw new UsageError(`--${flag} takes a number above 0, not "${text}"`);
}

function bindingsOf({ flags, mode }: BenchContext): Binding[] {
  const names = Object.keys(BINDINGS) as Binding[];
  const present = names.filter((name) => name !== "librocksdb" || librocksdbPresent());
  if (flags?.binding === undefined) {
    if (present.length < names.length) console.log("SKIP the column librocksdb, needs librocksdb");
    return mode === "smoke" ? present.slice(0, 1) : present;
  }
  const binding = present.find((name) => name === flags.binding);
  if (binding !== undefined) return [binding];
  throw new UsageError(`--binding takes ${present.join(" or ")} here, not "${flags.binding}"`);
}

function buildOf(path: string): string {
  // npm runs scripts in the package's folder, and names the caller's in INIT_CWD.
  const build = resolve(process.env.INIT_CWD ?? "", path);
  if (existsSync(programOf(build))) return build;
  throw new UsageError(`--server: ${build} is no built checkout; run npm run asbuild there`);
}

export function buildsOf({ server }: Flags): string[] {
  return server?.split(",").map(buildOf) ?? [resolve(ROOT)];
}

export function goalOptions(context: BenchContext): GoalOptions {
  const { flags = {}, mode } = context;
  const isSmoke = mode === "smoke";
  const usual = isSmoke ? SMOKE : flags.quick === true ? QUICK : FULL;
  const threads = flags.threads ?? (isSmoke ? SMOKE_THREADS : undefined);
  return {
    rows: flags.rows?.split(",") ?? (isSmoke ? ["all"] : undefined),
    bindings: bindingsOf(context),
    builds: buildsOf(flags),
    connections: (flags.connections ?? usual.connections).split(",").map((count) => positive("connections", count)),
    hasPeers: flags.alone !== true,
    hasWarmUp: !isSmoke,
    rounds: positive("rounds", flags.rounds ?? usual.rounds),
    seconds: positive("seconds", flags.seconds ?? usual.seconds),
    records: positive("records", flags.records ?? usual.records),
    threads: threads === undefined ? undefined : positive("threads", threads),
  };
}
