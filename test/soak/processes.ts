/**
 * The lane of real processes: one cluster of each key mode after the other, under the loads that the
 * mode offers: raw, transactional, SQL, and client-go with porcupine. Each round has every fault once,
 * and ends with the checks of what its clients saw.
 */

import * as assert from "uvu/assert";
import { Prng } from "../../src/base/index.js";
import { connect } from "../../src/client/index.js";
import { Cluster } from "../../src/testing/index.js";
import { ACCOUNTS, COUNTERS, EDGES, ENDED, LISTS, REGISTER, TXN_NAMES } from "../sim/txn/keys.js";
import { BUSY_TTL_PASS, ClusterLoad, QUICK } from "../support/cluster_load.js";
import { GoHistory } from "../support/go_history.js";
import { boundaryAt, KEY_MODES, type KeyModeName } from "../support/key_modes.js";
import { OrderLoad } from "../support/tidb/order_load.js";
import { checkTables } from "../support/tidb/script.js";
import { Tidb } from "../support/tidb/server.js";
import { FAKETIME, WallClock } from "../support/time/wall_clock.js";
import { TxnFaults } from "../support/txn/faults.js";
import { TxnLoad } from "../support/txn/load.js";
import { failedLine, type Ledger, type LedgerLine } from "./ledger.js";
import { SAMPLES_MIN, trendsOf, type Usage, usageAt } from "./usage.js";

const LANE = "processes";
/** The store that is never killed. PD is killed only during the warm-up. */
const WATCHED = 0;
const WARM_UP_SHARE = 0.25;
/** Seconds by which the wall clock is ahead in a round, and after PD was killed. */
const JUMPS = [3, 0.5] as const;
const LOG_LINES = 60;
const WORKLOAD_KEYS = [...ACCOUNTS, ...COUNTERS, ...EDGES, ...ENDED, ...LISTS, REGISTER];

/** Between the keys of the raw loads. */
const RAW_BOUNDARIES = ["c", "go-raw2", "k", "s"];

/** Caches are full after the warm-up, and a store that was away needs snapshots. */
const CONFIG = {
  ...QUICK,
  ...BUSY_TTL_PASS,
  "storage.block-cache.capacity": "8MiB",
  "in-memory-engine.capacity": "4MiB",
  "rocksdb.defaultcf.write-buffer-size": "4MiB",
  "raftstore.raft-log-gc-count-limit": 100,
  "gc.run-interval": "1m",
  "gc.life-time": "2m",
  // Faults pick regions, which must not vanish under them.
  "schedule.max-merge-region-size": 0,
};

export interface ProcessOptions {
  readonly mode: KeyModeName;
  readonly engine: string;
  /** The program test/interop/go/history; none where Go is missing. */
  readonly goHistory: string | undefined;
  readonly hasSql: boolean;
  /** Wait of each client between two operations. */
  readonly thinkMs: number;
}

interface Stage {
  readonly cluster: Cluster;
  readonly wall: WallClock | undefined;
  readonly sql: OrderLoad | undefined;
  readonly options: ProcessOptions;
}

async function clearKeys({ pdEndpoints }: Cluster): Promise<void> {
  const client = await connect({ pdEndpoints, apiVersion: "auto" });
  try {
    await client.transaction(async (txn) => {
      for (const key of WORKLOAD_KEYS) await txn.delete(key);
    });
  } finally {
    await client.close();
  }
}

async function runRound(stage: Stage, seed: number, isWarm: boolean): Promise<LedgerLine> {
  const { cluster, sql, wall } = stage;
  const { engine, goHistory, mode, thinkMs } = stage.options;
  const startedMs = performance.now();
  const sqlBefore = sql?.committed ?? 0;
  const prng = new Prng(BigInt(seed));
  const raw = new ClusterLoad(cluster, { name: `-${seed}`, seed: BigInt(seed), thinkMs });
  const txn = mode === "V1TTL" ? undefined : new TxnLoad(cluster, prng, thinkMs * 1000);
  const go = new GoHistory(mode, `-${seed}`);
  const keys = [
    ...TXN_NAMES.map((key) => boundaryAt(mode, "txn", key)),
    ...RAW_BOUNDARIES.map((key) => boundaryAt(mode, "raw", key)),
  ];
  const spared = isWarm ? ([WATCHED, "pd"] as const) : [WATCHED];
  const faults = new TxnFaults({ cluster, load: txn?.shared ?? raw, keys, prng, wall, spared });
  try {
    if (txn !== undefined) await clearKeys(cluster);
    await raw.start();
    await txn?.start();
    if (goHistory !== undefined) go.start(goHistory, cluster.pdEndpoints, seed);
    await faults.round(JUMPS);
    await faults.passLeadersAround();
    await faults.furtherRound();
    await raw.stop();
    await txn?.finish();
    await raw.check();
    if (goHistory !== undefined) {
      const { failed } = await go.finish();
      assert.equal(failed, [], failed.join("; "));
    }
    assert.equal(cluster.deaths, []);
  } finally {
    raw.abandon();
    raw.close();
    txn?.close();
    go.close();
    wall?.jump(0);
  }
  return {
    lane: LANE,
    seed,
    seconds: Math.round((performance.now() - startedMs) / 1000),
    cluster: `${mode} ${engine}`,
    acknowledged: {
      raw: raw.history.acknowledged + raw.acknowledged,
      txn: txn?.shared.acknowledged ?? 0,
      sql: (sql?.committed ?? 0) - sqlBefore,
      "client-go": go.acknowledged,
    },
    faults: Object.fromEntries(faults.counts),
    usage: {
      pd: await usageAt(cluster.pdEndpoints[0] as string),
      store: await usageAt(cluster.stores[WATCHED]?.statusAddress as string),
    },
  };
}

/** Prints what PD and the watched store held early and late; throws if something grew. */
function checkFlat(rounds: readonly LedgerLine[]): void {
  if (rounds.length < SAMPLES_MIN) {
    console.log(`memory is not judged: that takes ${SAMPLES_MIN} rounds after the warm-up`);
    return;
  }
  const grown = ["pd", "store"].flatMap((member) => {
    const trends = trendsOf(rounds.map(({ usage }) => usage?.[member] as Usage));
    const texts = trends.map(({ name, early, late }) => `${name} ${early} → ${late}`);
    console.log(`${member}: ${texts.join(", ")}`);
    return trends.filter(({ grows }) => grows).map(({ name }) => `${name} of ${member}`);
  });
  assert.equal(grown, [], `grows: ${grown.join(", ")}`);
}

/** Runs one round at least, and ends at the first failure. */
export async function soakProcesses(ledger: Ledger, stopMs: number, options: ProcessOptions): Promise<void> {
  const { engine, hasSql, mode, thinkMs } = options;
  const log: string[] = [];
  const wall = FAKETIME === undefined ? undefined : new WallClock(FAKETIME);
  if (wall === undefined) console.log("the wall clock does not jump: libfaketime is missing");
  const cluster = new Cluster({
    config: { ...CONFIG, ...KEY_MODES[mode], "engine.binding": engine },
    onLog: (member, line) => {
      if (log.push(`[${member}] ${line}`) > LOG_LINES) log.shift();
    },
  });
  try {
    await cluster.start();
    await cluster.ready();
    for (const key of ["fork0", "list1"]) await cluster.splitAt(boundaryAt(mode, "txn", key));
    const tidb = hasSql && mode !== "V1TTL" ? await Tidb.start({ pd: cluster.pdEndpoints[0] as string }) : undefined;
    // An order has about ten statements.
    const sql = tidb && new OrderLoad(tidb, ledger.nextSeed(LANE), 10 * thinkMs);
    await sql?.start();
    const warmMs = performance.now() + (stopMs - performance.now()) * WARM_UP_SHARE;
    const warmRounds: LedgerLine[] = [];
    let isWarm = false;
    do {
      const line = await runRound({ cluster, options, sql, wall }, ledger.nextSeed(LANE), isWarm);
      ledger.add(line);
      if (isWarm) warmRounds.push(line);
      isWarm = performance.now() > warmMs;
    } while (performance.now() < stopMs);
    await sql?.finish();
    if (tidb !== undefined) await checkTables(await tidb.connect("root", "", "shop"));
    checkFlat(warmRounds);
  } catch (error) {
    console.log(log.join("\n"));
    ledger.add(failedLine(LANE, ledger.nextSeed(LANE), `${mode}, ${engine}: ${(error as Error).stack}`));
  } finally {
    wall?.restore();
    await Tidb.killAll();
    await cluster.stop();
  }
}
