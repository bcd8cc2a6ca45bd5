/**
 * The length of the way of one call: how many functions it calls in all threads, and how many different ones. V8's
 * coverage counts them, and a short run is taken from a long one, so a busy machine hardly moves the figures. The rows
 * of `open` include the client; those of a server do not.
 */
import { execFile } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import type { Profiler } from "node:inspector";
import { join } from "node:path";
import { promisify } from "node:util";
import { Tally } from "../../src/base/index.js";
import { startRutile } from "../../test/support/process/rutile_process.js";
import { tmpDir } from "../../test/support/tmp.js";
import { type BenchContext, type Report, UsageError } from "../harness.js";
import { figure } from "../server/support/loads.js";

const TIMES = { real: [300, 1800], smoke: [1, 11] } as const;
const ENTRY = new URL("../../src/open/index.js", import.meta.url);
const PUT = 'db.put("k" + i, "v")';
/** A function that runs for fewer calls belongs to the background. */
const SHARE_MIN = 0.5;

interface Row {
  readonly call: string;
  /** The function that reaches a server; without it, the program opens a directory. */
  readonly connect?: "connect" | "open";
  /** The program opens ":memory:". On a directory, the machine's speed decides how often the cache misses hot keys. */
  readonly isInMemory?: boolean;
}

export const ROWS: Readonly<Record<string, Row>> = {
  open_get: { call: 'db.get("a")' },
  open_put: { call: PUT },
  open_transaction: {
    call: `db.transaction(async (txn) => {
      const [a, b] = await txn.batchGet(["a", "b"]);
      await txn.put("a", b);
      await txn.put("b", a);
    })`,
    isInMemory: true,
  },
  server_raw_put: { call: PUT, connect: "connect" },
  server_put: { call: PUT, connect: "open" },
};

/** Returns how often each function has run, but for assertions. */
function callsIn(folder: string): Tally {
  const calls = new Tally();
  for (const file of readdirSync(folder)) {
    const scripts: Profiler.ScriptCoverage[] = JSON.parse(readFileSync(join(folder, file), "utf8")).result;
    for (const { functions, url } of scripts.filter(({ url }) => !url.endsWith("base/assert.js"))) {
      for (const {
        ranges: [whole],
      } of functions)
        calls.add(`${url} ${whole?.startOffset}`, whole?.count ?? 0);
    }
  }
  return calls;
}

async function countsOf({ call, connect, isInMemory }: Row, times: number): Promise<Tally> {
  const counted = { NODE_V8_COVERAGE: tmpDir("coverage") };
  const server = connect && (await startRutile({ env: counted, config: 'engine.binding = "rocksdb"' }));
  const own = isInMemory
    ? '":memory:"'
    : `${JSON.stringify(tmpDir("way"))}, { config: { "engine.binding": "rocksdb" } }`;
  const start = server ? `${connect}("${server.ready.pd}")` : `open(${own})`;
  const program = `const { connect, open } = await import("${ENTRY}");
    const db = await ${start};
    await db.put("a", "1");
    await db.put("b", "2");
    for (let i = 0; i < ${times}; i++) await ${call};
    await db.close();`;
  const env = server ? process.env : { ...process.env, ...counted };
  await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], {
    env,
  }).finally(() => server?.stop());
  return callsIn(counted.NODE_V8_COVERAGE);
}

/** Bench entry. */
export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  const [few, many] = TIMES[mode];
  const reports: Report[] = [];
  const usual = mode === "smoke" ? ["open_put"] : Object.keys(ROWS);
  for (const name of flags.rows?.split(",") ?? usual) {
    const row = ROWS[name];
    if (row === undefined) throw new UsageError(`--rows takes ${Object.keys(ROWS).join(", ")}`);
    const short = await countsOf(row, few);
    const passed = [...(await countsOf(row, many))]
      .map(([place, count]) => ({ place, calls: (count - (short.get(place) ?? 0)) / (many - few) }))
      .filter(({ calls }) => calls >= SHARE_MIN);
    const sum = (some: typeof passed): number => some.reduce((all, { calls }) => all + calls, 0);
    const counts = {
      calls: sum(passed),
      "calls outside Node": sum(passed.filter(({ place }) => !place.startsWith("node:"))),
      functions: passed.length,
    };
    for (const [what, count] of Object.entries(counts))
      reports.push(
        figure(
          `${name}: ${what}`,
          row.isInMemory ? ":memory:" : "bundled engine",
          [Math.round(count)],
          "-",
          "each",
          "lower",
        ),
      );
  }
  return reports;
}
