/**
 * Runs any number of random tables and queries under the laws of the relay; see test/CONTRIBUTING.md. Each
 * block of seeds gets a line in a ledger. The same command goes on where it has stopped.
 *
 * Each difference from TiDB's embedded store is printed with its seed, and `--seed N --show` prints the tables. A
 * difference counts as TiDB's own only if further queries prove a reason of test/support/tidb/random/excuses.ts. The
 * ledger is build/sql_random.jsonl.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { parseArgs } from "node:util";
import { headCommit } from "../../support/commit.js";
import { QUERIES_PER_SEED, type SeedKind, scriptOf } from "../../support/tidb/random/compare.js";
import { type Difference, hasNewCollations, Rig, SEEDS_PER_RIG } from "../../support/tidb/random/rig.js";
import { Tally } from "../../support/tidb/tally.js";

const USAGE = `node build/js/test/interop/tidb/random.js [--tables N] [--queries N] [--seed FIRST]
    [--minutes LIMIT] [--ledger FILE] [--show]`;
/** Seeds of a block. */
const BLOCK = { tables: 24, queries: 6 };

/** Seeds `[from, to)` that have run. */
interface Block {
  readonly commit: string;
  readonly kind: SeedKind;
  readonly from: number;
  readonly to: number;
  readonly counts: Readonly<Record<string, number>>;
  readonly differences: readonly Difference[];
}

function refuse(problem: string): never {
  console.error(`${problem}\n${USAGE}`);
  process.exit(2);
}

function readFlags() {
  try {
    return parseArgs({
      options: {
        tables: { type: "string", default: "0" },
        queries: { type: "string", default: "0" },
        seed: { type: "string", default: "0" },
        minutes: { type: "string", default: "100000" },
        ledger: { type: "string", default: "build/sql_random.jsonl" },
        show: { type: "boolean", default: false },
      },
    }).values;
  } catch (error) {
    return refuse((error as Error).message);
  }
}

const flags = readFlags();

function countOf(name: "tables" | "queries" | "seed" | "minutes"): number {
  const text = flags[name];
  return /^\d+$/.test(text) ? Number(text) : refuse(`--${name} takes a whole number, not "${text}"`);
}

/** A run that was killed may have written half of a line. */
function readLedger(): Block[] {
  if (!existsSync(flags.ledger)) return [];
  const lines = readFileSync(flags.ledger, "utf8").split("\n");
  return lines.flatMap((line) => {
    try {
      return [JSON.parse(line) as Block];
    } catch {
      return [];
    }
  });
}

const commit = headCommit();
const first = countOf("seed");
const ends = {
  tables: first + countOf("tables"),
  queries: first + Math.ceil(countOf("queries") / QUERIES_PER_SEED),
};
const KINDS = ["tables", "queries"] as const;
if (KINDS.every((kind) => ends[kind] === first)) refuse("name some --tables or --queries");
const stopMs = performance.now() + countOf("minutes") * 60_000;

/** The blocks of the ledger that lie within the seeds of this command. */
const blocks = readLedger().filter(({ from, kind, to }) => from >= first && to <= ends[kind]);

const isDone = (kind: SeedKind, seed: number): boolean =>
  blocks.some((block) => block.kind === kind && block.from <= seed && seed < block.to);

/** Returns the first seed of `[from, to)` that is still to run. */
function nextSeed(kind: SeedKind, from: number, to: number): number | undefined {
  if (performance.now() >= stopMs) return undefined;
  for (let seed = from; seed < Math.min(to, ends[kind]); seed++) if (!isDone(kind, seed)) return seed;
  return undefined;
}

async function runBlock(rig: Rig, kind: SeedKind, from: number, end: number): Promise<void> {
  let to = from;
  function* seeds(): Generator<number> {
    while (nextSeed(kind, to, Math.min(end, from + BLOCK[kind])) === to) yield to++;
  }
  const block = { commit, kind, from, ...(await rig.run(kind, seeds())), to };
  mkdirSync(dirname(flags.ledger), { recursive: true });
  appendFileSync(flags.ledger, `\n${JSON.stringify(block)}`);
  blocks.push(block);
  console.log(`${kind}, seeds ${from}..${to}: ${block.differences.length} differences`);
}

/** Runs what is left of the seeds `[from, to)` on new servers, both kinds in turn. */
async function runOnRig(from: number, to: number): Promise<void> {
  const hasMore = (): boolean => KINDS.some((kind) => nextSeed(kind, from, to) !== undefined);
  if (!hasMore()) return;
  await Rig.with(hasNewCollations(from), async (rig) => {
    while (hasMore()) {
      for (const kind of KINDS) {
        const seed = nextSeed(kind, from, to);
        if (seed !== undefined) await runBlock(rig, kind, seed, to);
      }
    }
  });
}

/** Prints the differences and the counts of all blocks; returns the exit code. */
function summarize(): number {
  const tally = new Tally();
  for (const { counts } of blocks) tally.addAll(counts);
  const differences = blocks.flatMap((block) => block.differences);
  for (const { kind, seed, text } of differences) console.log(`-- ${kind}, seed ${seed}\n${text}`);
  tally.add("differences", differences.length);
  console.log(`${tally}\nat commits ${[...new Set(blocks.map((block) => block.commit))].join(", ")}`);
  return differences.length === 0 ? 0 : 1;
}

if (flags.show) {
  for (const kind of KINDS) {
    for (let seed = first; seed < ends[kind]; seed++) console.log(scriptOf(kind, seed));
  }
} else {
  for (let from = first; from < Math.max(ends.tables, ends.queries);) {
    const to = from - (from % SEEDS_PER_RIG) + SEEDS_PER_RIG;
    await runOnRig(from, to);
    from = to;
  }
  process.exitCode = summarize();
}
