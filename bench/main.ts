/**
 * Runs benches: `npm run bench -- [area or area/name …] [--smoke]`. An area is a folder here; every
 * file in it that exports `run` is a bench. Prints the machine, a table per area and set of series,
 * then one JSON line per figure.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { errorMessage } from "../src/base/index.js";
import { type BenchContext, type BenchModule, FLAGS, machine, type Report, tablesOf, UsageError } from "./harness.js";
import { measureManual } from "./manual.js";

const ROOT = dirname(fileURLToPath(import.meta.url));
/** These take so long that they run only by their full name, or with `--smoke`. */
const ON_REQUEST = ["failover/calm", "failover/join"];

interface BenchFile {
  readonly area: string;
  readonly name: string;
  readonly path: string;
}

function findBenches(filters: readonly string[]): BenchFile[] {
  const areas = readdirSync(ROOT, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return areas
    .flatMap(({ name: area }) =>
      readdirSync(join(ROOT, area))
        .filter((file) => file.endsWith(".js"))
        .sort()
        .map((file) => ({ area, name: file.slice(0, -3), path: join(ROOT, area, file) })),
    )
    .filter(({ area, name }) => filters.length === 0 || filters.includes(area) || filters.includes(`${area}/${name}`))
    .filter(hasSource)
    .filter(hasRun);
}

/** The compiler leaves the output of a deleted file behind. */
function hasSource({ area, name }: BenchFile): boolean {
  return existsSync(join(ROOT, "../../../bench", area, `${name}.ts`));
}

/** Returns whether a file is a bench; helpers have no `run`. */
function hasRun({ path }: BenchFile): boolean {
  return /^export (async )?function run\b|^export const run\b/m.test(readFileSync(path, "utf8"));
}

function help(): string {
  const benches = findBenches([]);
  const lines = [...new Set(benches.map(({ area }) => area))].map((area) => {
    const names = benches.filter((bench) => bench.area === area).map(({ name }) => name);
    return `  ${area.padEnd(10)} ${names.join(" ")}`;
  });
  return `${USAGE}

Areas, and the benches in each:
${lines.join("\n")}

Without arguments all benches but ${ON_REQUEST.join(", ")} run, which takes over an hour.
--smoke runs each for a moment, to show that it works; its figures are meaningless.
The two sides of a ratio alternate in one run, so a busy machine matters less.
With RUTILE_BENCH_PROFILE=DIR the store processes of the server benches write CPU
profiles into DIR.
--manual measures the tables of docs/reference/performance.md, and takes nothing else.

Flags of the areas client, sql and steady, of which network takes the first five and the last two:
  --quick              fewer and shorter rounds, and no series with 128 connections
  --rows A,B           only these rows; "all" adds those without a goal; a wrong name lists them
  --binding NAME       only librocksdb, or only npm
  --server DIR,DIR     built checkouts to use as the server, in alternating rounds (default: this one)
  --alone              without etcd, the floor and TiDB's embedded store
  --connections 4,128  connections of go-ycsb to a store, a series for each number
  --threads N          threads of every load (default: 64, and 8 for sysbench)
  --records N          records, or rows of the table (default: 100000)
  --rounds N           rounds after the warm-up (default: 3)
  --seconds N          length of a round (default: 3)

Flags of the area collection, beside --quick, --alone, --records, --rounds and --seconds:
  --covering           makes the sorted index covering

Flags of the area failover:
  --rows A,B           faults: freeze, cut, deaf, fsync, kill, restart; "all" adds mute and apart.
                       Of failover/calm: overload, far, pauses, flap
  --clients A,B        write, read, txn, watch, go_write, go_read, etcd (default: all)
  --rounds N           runs of each fault (default: 5)
  --regions N          Regions, over which the calls spread (default: 1, and 30 for failover/calm)
  --hosts              three hosts of rutile start --join: freeze, kill and restart, for our client
  --awake              Regions do not hibernate; otherwise the fault waits until they do
  --parallel N         clusters side by side (default: 1)
  --seconds N          longest wait after a fault (default: 45); length of a row of failover/calm (600)
  --server DIR         a built checkout to use as the server`;
}

const USAGE = "usage: npm run bench -- [area | area/name …] [--smoke | --manual | --help] [flags]";

function isBench(module: Partial<BenchModule>): module is BenchModule {
  return typeof module.run === "function";
}

async function runArea(files: readonly BenchFile[], context: BenchContext): Promise<Report[]> {
  const reports: Report[] = [];
  for (const { area, name, path } of files) {
    const startMs = performance.now();
    const module = (await import(pathToFileURL(path).href)) as Partial<BenchModule>;
    if (!isBench(module)) continue;
    reports.push(...(await module.run(context)));
    console.log(`${area}/${name} took ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
  }
  return reports;
}

function parseCommandLine() {
  const general = {
    smoke: { type: "boolean" },
    manual: { type: "boolean" },
    help: { type: "boolean", short: "h" },
  } as const;
  try {
    return parseArgs({ options: { ...general, ...FLAGS }, allowPositionals: true });
  } catch (error) {
    throw new UsageError(errorMessage(error));
  }
}

async function main(): Promise<void> {
  const { positionals, values: flags } = parseCommandLine();
  if (flags.help === true) {
    console.log(help());
    return;
  }
  if (flags.manual === true) {
    if (process.argv.length > 3) throw new UsageError("--manual takes no other argument");
    if (!measureManual(fileURLToPath(import.meta.url))) process.exitCode = 1;
    return;
  }
  const mode = flags.smoke === true ? "smoke" : "real";
  const files = findBenches(positionals).filter(({ area, name }) => {
    const fullName = `${area}/${name}`;
    return mode === "smoke" || !ON_REQUEST.includes(fullName) || positionals.includes(fullName);
  });
  if (files.length === 0) {
    const areas = new Set(findBenches([]).map(({ area }) => area));
    throw new UsageError(`the areas are ${[...areas].join(", ")}`);
  }
  console.log(`machine: ${machine()}`);
  console.log(`mode: ${mode}; medians and 99th percentiles; ratios above 1 are better`);
  let count = 0;
  for (const area of new Set(files.map((file) => file.area))) {
    const reports = await runArea(
      files.filter((file) => file.area === area),
      { mode, flags },
    );
    count += reports.length;
    console.log(`\n${area}\n${tablesOf(reports)}\n`);
    for (const report of reports) console.log(JSON.stringify({ area, mode, ...report }));
  }
  console.log(`${count} figures`);
}

try {
  await main();
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${USAGE}\n${error.message}`);
  process.exitCode = 2;
}
