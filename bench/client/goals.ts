/**
 * What ordinary clients get from one store or three, on both bindings, and whether that meets the goals.
 * The clients are go-ycsb and `rutile/client`. A single store has one core, and the client the other.
 */
import { closeSync, fdatasyncSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { hasProgram } from "../../test/support/requires.js";
import { tmpDir } from "../../test/support/tmp.js";
import { goalOptions } from "../goals/options.js";
import {
  CLIENT_TIME,
  chosenLines,
  type Goal,
  LATENCY,
  LATENCY_P99,
  type Line,
  type Load,
  measureLines,
  type Peer,
  RATE,
  type Rows,
  SERVER_TIME,
  shown,
} from "../goals/rows.js";
import { printGoals } from "../goals/table.js";
import type { BenchContext, Report } from "../harness.js";
import { medianOf } from "../server/support/loads.js";
import { OwnClient } from "./support/own.js";
import { type WORKLOADS, Ycsb, type YcsbLoad } from "./support/ycsb.js";

const VALUE = Buffer.alloc(100);
const BOTH_PEERS = ["etcd", "floor"] as const;
const SYNCS = 101;

/** Returns the median time of a small append and its sync, which every durable write has to wait for. */
function fsyncText(): string {
  const file = openSync(join(tmpDir("fsync"), "log"), "a");
  const times = Array.from({ length: SYNCS }, () => {
    const startMs = performance.now();
    writeSync(file, VALUE);
    fdatasyncSync(file);
    return 1000 * (performance.now() - startMs);
  });
  closeSync(file);
  return `fsync ${shown(medianOf(times))} us`;
}

const npmWithin = (factor: number): Goal => ({ factor, of: "librocksdb" });

function timeOf(load: Load, ...goals: Goal[]): Line {
  return { title: load.name, load, metric: SERVER_TIME, ...(goals.length > 0 && { goals }) };
}

function rateOf(load: Load, ...goals: Goal[]): Line {
  return { ...timeOf(load, ...goals), title: `${load.name}, rate`, metric: RATE };
}

function readRows(ycsb: Ycsb, own: OwnClient): Rows {
  const rawGet = ycsb.load("raw get", { api: "raw", workload: "c", peers: BOTH_PEERS });
  const txnGet = ycsb.load("transactional get", { api: "txn", workload: "c", peers: ["floor"] });
  const v2Get = own.load("raw get on API V2, rutile/client", "V2", (it, key) => it.get(key));
  const v1Get = own.load("raw get on API V1, rutile/client", "V1", (it, key) => it.get(key));
  const v2TxnGet = own.load("transactional get on API V2, rutile/client", "V2", (it, key) =>
    it.transaction((txn) => txn.get(key)),
  );
  const scans = (name: string, api: YcsbLoad["api"]): Line[] => [
    timeOf(ycsb.load(`short scans, ${name}`, { api, workload: "e" }), npmWithin(2)),
  ];
  return {
    raw_get: [timeOf(rawGet, { factor: 0.2, of: "etcd" })],
    v2_get: [timeOf(v2Get, { factor: 1, of: v2TxnGet }), timeOf(v1Get), timeOf(v2TxnGet)],
    txn_get: [timeOf(txnGet, npmWithin(1.5))],
    raw_scan: scans("raw", "raw"),
    txn_scan: scans("transactional", "txn"),
  };
}

function insertRows(ycsb: Ycsb): Rows {
  const insert = { workload: "insert", peers: BOTH_PEERS } as const;
  const raw = ycsb.load("raw insert", { api: "raw", ...insert });
  const txn = ycsb.load("transactional insert", { api: "txn", ...insert });
  const lone = ycsb.load("one insert at a time", { api: "raw", threads: 1, ...insert });
  const latency = { title: `${lone.name}, median latency`, metric: LATENCY, beside: fsyncText };
  return {
    raw_insert: [rateOf(raw, { factor: 1.7, of: "etcd" }), timeOf(raw)],
    txn_insert: [rateOf(txn, { factor: 1, of: "etcd" }), timeOf(txn, npmWithin(1.5))],
    one_insert: [{ load: lone, goals: [{ factor: 1.1, of: "etcd" }], ...latency }],
  };
}

/** Three stores and PD beside three members of etcd. The time is that of all members. */
function replicatedRows(ycsb: Ycsb): Rows {
  const goals = [{ factor: 1, of: "etcd" }] as const;
  const linesOf = (name: string, api: YcsbLoad["api"]): Line[] => {
    const load = ycsb.load(`three members, ${name} insert`, {
      api,
      workload: "insert",
      peers: ["etcd"],
      isReplicated: true,
    });
    return [timeOf(load, ...goals), { title: `${load.name}, p99`, load, metric: LATENCY_P99, goals }, rateOf(load)];
  };
  return { raw_replicated: linesOf("raw", "raw"), txn_replicated: linesOf("transactional", "txn") };
}

/** Rows without goals, which run only when `--rows` names them. */
function furtherRows(ycsb: Ycsb, own: OwnClient): Rows {
  const rows: Record<string, Line[]> = {};
  // The rows of gets and scans are the workloads c and e.
  for (const workload of ["a", "b", "d", "f"] satisfies (keyof typeof WORKLOADS)[]) {
    for (const api of ["raw", "txn"] as const) {
      const load = ycsb.load(`workload ${workload}, ${api}`, { api, workload, peers: ["etcd"] });
      rows[`${api}_${workload}`] = [rateOf(load), timeOf(load)];
    }
  }
  const twoPhases = ycsb.load("insert in two phases", { api: "2pc", workload: "insert" });
  const bothTimes = (load: Load): Line[] => [
    timeOf(load),
    { title: `${load.name}, the client's time`, load, metric: CLIENT_TIME },
  ];
  return {
    ...rows,
    "2pc_insert": [rateOf(twoPhases), timeOf(twoPhases)],
    v2_put: bothTimes(own.load("raw put on API V2, rutile/client", "V2", (it, key) => it.put(key, VALUE))),
    v2_txn_put: bothTimes(
      own.load("transaction of one put, rutile/client", "V2", (it, key) =>
        it.transaction(async (txn) => txn.put(key, VALUE)),
      ),
    ),
  };
}

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  const options = goalOptions(context);
  const [ycsb, own] = [new Ycsb(options), new OwnClient(options)];
  const rows = {
    ...readRows(ycsb, own),
    ...insertRows(ycsb),
    ...replicatedRows(ycsb),
    ...furtherRows(ycsb, own),
  };
  const [hasGo, hasEtcd] = [hasProgram("go"), hasProgram("etcd")];
  if (!hasGo) console.log("client: SKIP the rows of go-ycsb, needs go");
  if (!hasEtcd) console.log("client: SKIP the figures of etcd, needs etcd");
  const lines = chosenLines(rows, options).filter(({ load }) => hasGo || !load.hasConnections);
  const peers: Peer[] = hasEtcd ? ["etcd", "floor"] : ["floor"];
  try {
    return printGoals(lines, await measureLines(lines, options, peers), options);
  } finally {
    await Promise.all([ycsb.stop(), own.stop()]);
  }
}
