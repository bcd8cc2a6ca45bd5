/**
 * The single put and get of open() beside a transaction of one key, and serializable transactions beside those of
 * snapshot isolation, on a store in another process and on one in this process.
 * One call runs at a time, and the two kinds take turns.
 */
import { type Client, open, type Transaction } from "../../src/open/index.js";
import { startRutile } from "../../test/support/process/rutile_process.js";
import { tmpDir } from "../../test/support/tmp.js";
import type { BenchContext, Report } from "../harness.js";

const CALLS = { smoke: 5, real: 300 };
const VALUE = new Uint8Array(100);

type Call = (db: Client, key: string) => Promise<unknown>;

function isolated(work: (txn: Transaction) => Promise<unknown>): Record<string, Call> {
  return {
    snapshot: (db) => db.transaction(work, { isolation: "snapshot" }),
    serializable: (db) => db.transaction(work, { isolation: "serializable" }),
  };
}

const shortScan = (txn: Transaction) => txn.scan({ prefix: "single/", limit: 10 }).toArray();

/** The first of a row is the base of the ratio. */
const ROWS: Readonly<Record<string, Readonly<Record<string, Call>>>> = {
  put: {
    transaction: (db, key) => db.transaction((txn) => txn.put(key, VALUE)),
    single: (db, key) => db.put(key, VALUE),
  },
  get: {
    transaction: (db, key) => db.transaction((txn) => txn.get(key)),
    single: (db, key) => db.get(key),
  },
  "only reads": isolated((txn) => txn.get("single/0").then(() => shortScan(txn))),
  "reads and writes two keys": isolated(async (txn) => {
    for (const key of ["from", "to"]) await txn.put(key, (await txn.get(key)) ?? VALUE);
  }),
  "scans ten and writes one": isolated((txn) => shortScan(txn).then(() => txn.put("seat", VALUE))),
};

async function measure(db: Client, target: string, count: number): Promise<Report[]> {
  const reports: Report[] = [];
  for (const [call, row] of Object.entries(ROWS)) {
    const sides = Object.entries(row).map(([series, make]) => ({
      series,
      make,
      us: [] as number[],
    }));
    // The first half warms up.
    for (let i = 0; i < 2 * count; i++) {
      for (const { make, series, us } of i % 2 === 0 ? sides : sides.toReversed()) {
        const beganMs = performance.now();
        await make(db, `${series}/${i}`);
        if (i >= count) us.push((performance.now() - beganMs) * 1000);
      }
    }
    for (const { series, us } of sides) {
      us.sort((a, b) => a - b);
      const at = (share: number): number => us[Math.floor(share * (count - 1))] as number;
      const figures = { median: at(0.5), p99: at(0.99), samples: count, hash: "-" };
      const params = { target, call };
      reports.push({ name: "open", params, series, unit: "us", better: "lower", ...figures });
    }
  }
  return reports;
}

export async function run({ mode }: BenchContext): Promise<Report[]> {
  const on = async (target: string, name: string): Promise<Report[]> => {
    const db = await open(target, { connectTimeoutMs: 60_000 });
    return measure(db, name, CALLS[mode]).finally(() => db.close());
  };
  const server = await startRutile();
  const remote = await on(`rutile://${server.ready.pd}`, "URL").finally(() => server.stop());
  return [...remote, ...(await on(tmpDir("open"), "directory"))];
}
