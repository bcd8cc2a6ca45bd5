/**
 * A directory of open() beside classic-level, lmdb and better-sqlite3, by the processor time of all threads.
 * Prints a table with the goals.
 */
import { execFile } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { tmpDir } from "../../test/support/tmp.js";
import { BINDINGS, goalOptions } from "../goals/options.js";
import { labelOf, shown } from "../goals/rows.js";
import type { BenchContext, Report } from "../harness.js";
import type { StoreFigures, StoreTask } from "./program.js";
import { PEER_STORES, PEERS_FOLDER } from "./stores.js";

const PROGRAM = fileURLToPath(new URL("./program.js", import.meta.url));
/** Time enough for a store to open. */
const OPEN_MS = 1500;
const BASE = "classic-level";

/** A goal is a multiple of BASE, or of another figure of the same store; without `of` it is absolute. */
type Row = readonly [figure: string, title: string, unit: string, goal?: number, of?: string];

const ROWS: readonly Row[] = [
  ["get", "get, one at a time", "us", 3, BASE],
  ["gets", "get, 64 at a time", "us", 1.5, BASE],
  ["scan", "scan, a pair", "us", 1.5, BASE],
  ["put", "put, one at a time", "us", 4, BASE],
  ["puts", "put, 64 at a time", "us"],
  ["batch", "batch of 1,000, a pair", "us", 2, BASE],
  ["quadLoad", "quadstore: load, a quad", "us", 3, BASE],
  ["quadClear", "quadstore: clear, a quad", "us", 10, BASE],
  ["transaction", "transaction of two keys", "us", 3.5, BASE],
  ["open", "import, open, get, after those writes", "ms", 8, BASE],
  ["disk", "disk after close", "MB", 1.5, BASE],
  ["memory", "idle memory", "MB", 2.5, BASE],
  ["idle", "idle processor", "% of a core", 0.2],
  ["first", 'first ":memory:"', "ms"],
  ["further", 'further ":memory:"', "ms", 0.1, "first"],
];

interface Column extends Omit<StoreTask, "part"> {
  readonly label: string;
  readonly figures: StoreFigures;
}

const isOurs = ({ store }: Column): boolean => typeof store !== "string";

async function measure({ figures, ...task }: Column, part: StoreTask["part"]): Promise<void> {
  const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, JSON.stringify({ part, ...task })]);
  Object.assign(figures, JSON.parse(stdout));
}

/** Returns false for a peer that is not installed, or not compiled. */
async function measureLoops(column: Column): Promise<boolean> {
  try {
    await measure(column, "loops");
  } catch (error) {
    if (isOurs(column) || !/Cannot find module|bindings file/.test(String(error))) throw error;
    console.log(`SKIP the column ${column.label}, needs npm install --prefix ${PEERS_FOLDER}`);
    return false;
  }
  const names = readdirSync(column.dir, { recursive: true, encoding: "utf8" });
  const blocks = names.reduce((sum, name) => sum + statSync(join(column.dir, name)).blocks, 0);
  column.figures.disk = (blocks * 512) / 1e6;
  if (isOurs(column)) await measure(column, "memory");
  if ((isOurs(column) || column.label === BASE) && existsSync(join(PEERS_FOLDER, "node_modules/quadstore"))) {
    await measure({ ...column, dir: tmpDir("quads") }, "quads");
  }
  return true;
}

function cellsOf([figure, title, unit, goal, of]: Row, columns: readonly Column[]): string[] {
  const values = columns.map(({ figures }) => figures[figure]);
  const cells = [`${title}, ${unit}`, ...values.map((it) => (it === undefined ? "" : shown(it)))];
  if (goal === undefined) return [...cells, "", ""];
  const base = columns.find(({ label }) => label === BASE)?.figures[figure];
  const verdicts = columns.filter(isOurs).map(({ figures, label }) => {
    const measure = of === undefined ? 1 : (figures[of] ?? base);
    if (measure === undefined) return `${label} not measured`;
    const ratio = (figures[figure] ?? Number.NaN) / measure;
    return `${label} ${ratio <= goal ? "yes" : "NO"} (${ratio.toFixed(2)})`;
  });
  return [...cells, of === undefined ? `≤ ${goal}` : `≤ ${goal} × ${of}`, verdicts.join(", ")];
}

export async function run(context: BenchContext): Promise<Report[]> {
  const options = goalOptions(context);
  const scale = context.mode === "smoke" ? 0.002 : context.flags?.quick ? 0.3 : 1;
  const ours = options.bindings.flatMap((name) =>
    options.builds.map((build) => ({
      label: labelOf({ name, build }, options),
      store: { build, binding: BINDINGS[name] },
    })),
  );
  const peers = options.hasPeers ? (Object.keys(PEER_STORES) as (keyof typeof PEER_STORES)[]) : [];
  const columns: Column[] = [];
  const idling: Promise<void>[] = [];
  for (const side of [...ours, ...peers.map((store) => ({ label: store, store }))]) {
    const column = { ...side, dir: tmpDir("embedded"), pairs: options.records, scale, figures: {} };
    if (await measureLoops(column)) columns.push(column);
  }
  // The stores open one after the other, and then rest side by side.
  for (const column of columns) {
    idling.push(measure(column, "reopen"));
    await Promise.race([...idling, sleep(OPEN_MS * scale)]);
  }
  await Promise.all(idling);
  const head = ["", ...columns.map(({ label }) => label), "goal", "met"];
  const lines = [head, head.map(() => "---"), ...ROWS.map((row) => cellsOf(row, columns))];
  console.log(lines.map((cells) => `| ${cells.join(" | ")} |`).join("\n"));
  return ROWS.flatMap(([figure, name, unit]) =>
    columns.flatMap(({ figures, label: series }): Report[] => {
      const median = figures[figure];
      if (median === undefined) return [];
      return [
        {
          name,
          params: {},
          series,
          unit,
          better: "lower",
          median,
          p99: median,
          samples: 1,
          hash: "-",
        },
      ];
    }),
  );
}
