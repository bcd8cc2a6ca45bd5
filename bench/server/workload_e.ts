/**
 * Transactional scans over recently committed rows, compared with raw scans. First, single short
 * scans while the range grows: their cost must depend only on the rows that they return. Then
 * YCSB's workload E, alternating: 95 % scans of 1 to 100 rows from a zipf-distributed key on, 5 %
 * inserts. Uses one store per binding; RUTILE_BENCH_BINDING selects one binding.
 */

import { utf8 } from "../../src/base/index.js";
import { type Client, connect } from "../../src/client/index.js";
import { type EngineBinding, librocksdbPresent } from "../../src/engine/index.js";
import { Cluster } from "../../src/testing/index.js";
import { type BenchContext, hashOf, type Report, seededU32 } from "../harness.js";
import { figure } from "./support/loads.js";
import { zipf } from "./support/txn_workers.js";

const ROUNDS = 5;
const SECONDS = 2;
const WORKERS = 16;
const ROWS = 40_000;
const ROWS_SMOKE = 200;
const SCAN_ROWS_MAX = 100;
const INSERT_SHARE = 0.05;
const THETA = 0.99;
const LOAD_ROWS = 1000;
const VALUE = utf8("v".repeat(100));
/** Rows per short scan, and number of short scans per size of the range. */
const SHORT_ROWS = 10;
const SHORT_SCANS = 100;

/** The operations that both kinds of client offer. */
interface Rows {
  insert(keys: readonly string[]): Promise<void>;
  scan(start: string, end: string, limit: number): Promise<Uint8Array[]>;
}

function rawRows(client: Client): Rows {
  return {
    insert: (keys) => client.batchPut(keys.map((key) => ({ key, value: VALUE }))),
    async scan(start, end, limit) {
      const keys: Uint8Array[] = [];
      for await (const { key } of client.scan({ start, end, limit })) keys.push(key);
      return keys;
    },
  };
}

function txnRows(client: Client): Rows {
  return {
    insert: (keys) =>
      client.transaction(async (txn) => {
        for (const key of keys) await txn.put(key, VALUE);
      }),
    async scan(start, end, limit) {
      const keys: Uint8Array[] = [];
      const snapshot = await client.snapshot();
      for await (const { key } of snapshot.scan({ start, end, limit })) keys.push(key);
      return keys;
    },
  };
}

interface Side {
  readonly name: "raw" | "txn";
  readonly rows: Rows;
}

interface Bench {
  readonly binding: EngineBinding;
  readonly isSmoke: boolean;
  /** The raw client comes first. */
  readonly sides: readonly [Side, Side];
}

const keyOf = ({ name }: Side, index: number): string => `${name}/${String(index).padStart(8, "0")}`;
const endOf = ({ name }: Side): string => `${name}0`;

async function load(side: Side, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += LOAD_ROWS) {
    const count = Math.min(LOAD_ROWS, to - at);
    await side.rows.insert(Array.from({ length: count }, (_, i) => keyOf(side, at + i)));
  }
}

/** Runs the workload for some time; returns scans per second. */
async function drive(side: Side, rows: number, round: number, isSmoke: boolean): Promise<number> {
  const next = seededU32();
  const start = zipf(rows, THETA, next);
  const from = performance.now();
  const until = from + (isSmoke ? 100 : SECONDS * 1000);
  let inserted = 0;
  let scans = 0;
  const worker = async (): Promise<void> => {
    do {
      if (next() / 0x1_0000_0000 < INSERT_SHARE) {
        await side.rows.insert([keyOf(side, rows * (round + 1) + inserted++)]);
        continue;
      }
      const limit = 1 + (next() % SCAN_ROWS_MAX);
      const first = keyOf(side, start());
      const found = await side.rows.scan(first, endOf(side), limit);
      if (found.length === 0) throw new Error(`a scan from ${first} found nothing`);
      scans++;
    } while (performance.now() < until);
  };
  await Promise.all(Array.from({ length: isSmoke ? 2 : WORKERS }, worker));
  return (1000 * scans) / (performance.now() - from);
}

/** Runs workload E on the rows that shortScans() has committed. */
async function workload({ binding, isSmoke, sides }: Bench): Promise<Report[]> {
  const rows = isSmoke ? ROWS_SMOKE : ROWS;
  const rates = { raw: [] as number[], txn: [] as number[] };
  for (let round = 0; round < (isSmoke ? 1 : ROUNDS); round++) {
    for (const side of sides) rates[side.name].push(await drive(side, rows, round, isSmoke));
  }
  const percents = rates.txn.map((rate, round) => (100 * rate) / (rates.raw[round] as number));
  const name = `workload e, ${binding}`;
  return [
    figure(name, "raw", rates.raw, "-", "scans/s"),
    figure(name, "txn", rates.txn, "-", "scans/s"),
    figure(`${name}: txn / raw`, "median of rounds", percents, "-", "%"),
  ];
}

/** Times short scans from the first row on, one after the other. */
async function timeScans(side: Side, scans: number): Promise<[number[], string]> {
  const times: number[] = [];
  let found: Uint8Array[] = [];
  for (let i = 0; i < scans; i++) {
    const from = performance.now();
    found = await side.rows.scan(keyOf(side, 0), endOf(side), SHORT_ROWS);
    times.push(performance.now() - from);
  }
  // Without the client's name at the beginning, the keys of both clients are equal.
  return [times, hashOf(Buffer.concat(found.map((key) => key.subarray(side.name.length))))];
}

async function shortScans({ binding, isSmoke, sides }: Bench): Promise<Report[]> {
  const reports: Report[] = [];
  let loaded = 0;
  for (const rows of isSmoke ? [SHORT_ROWS, ROWS_SMOKE] : [SHORT_ROWS, ROWS / 4, ROWS]) {
    for (const side of sides) {
      await load(side, loaded, rows);
      const [times, hash] = await timeScans(side, isSmoke ? 2 : SHORT_SCANS);
      const name = `scan ${SHORT_ROWS} of ${rows} rows, ${binding}`;
      reports.push(figure(name, side.name, times, hash, "ms", "lower"));
    }
    loaded = rows;
  }
  return reports;
}

async function measure(binding: EngineBinding, { mode }: BenchContext): Promise<Report[]> {
  const isSmoke = mode === "smoke";
  const cluster = new Cluster({
    shortTicks: false,
    stores: 1,
    mode: isSmoke ? "inProcess" : "processes",
    config: { "engine.binding": binding },
  });
  await cluster.start();
  const { pdEndpoints } = cluster;
  const [raw, txn] = [await connect({ pdEndpoints }), await connect({ pdEndpoints })];
  try {
    const bench: Bench = {
      binding,
      isSmoke,
      sides: [
        { name: "raw", rows: rawRows(raw) },
        { name: "txn", rows: txnRows(txn) },
      ],
    };
    return [...(await shortScans(bench)), ...(await workload(bench))];
  } finally {
    raw.close();
    await txn.close();
    await cluster.stop();
  }
}

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  if (context.mode === "smoke") return measure("memory", context);
  const present: EngineBinding[] = librocksdbPresent() ? ["rocksdb", "librocksdb"] : ["rocksdb"];
  const asked = process.env.RUTILE_BENCH_BINDING ?? "";
  const reports: Report[] = [];
  for (const binding of present) {
    if (asked === "" || asked === binding) reports.push(...(await measure(binding, context)));
  }
  return reports;
}
