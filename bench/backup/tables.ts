/**
 * TiDB's BACKUP and RESTORE of sysbench's rows, beside `rutile ctl backup` and `restore` of the same
 * cluster. It reports the processor time of the store and of the program that drives it, and by how much the
 * store's memory rose meanwhile. Each step gets a store that has just started and is idle. `--records` sets the rows.
 */
import { join } from "node:path";
import { sleep } from "../../src/base/timers/index.js";
import { librocksdbPresent } from "../../src/engine/index.js";
import {
  composeTs,
  dataKey,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  newWrite,
  WRITE_TYPE,
} from "../../src/format/codec/index.js";
import { encodeI64 } from "../../test/support/copr/i64.js";
import { openDiskEngine } from "../../test/support/engine/harness.js";
import { runAsync } from "../../test/support/process/run_async.js";
import { ANY_PORTS, MAIN, Rutile } from "../../test/support/process/rutile.js";
import { Tidb, tidbPresent } from "../../test/support/tidb/server.js";
import { CREATE_TABLE, storedRows } from "../../test/support/tidb/sysbench.js";
import { tmpDir } from "../../test/support/tmp.js";
import type { BenchContext, Report } from "../harness.js";
import { profilerFlags, usageOf } from "../server/support/processes.js";

type DiskBinding = "librocksdb" | "rocksdb";

const FILL_BATCH_ROWS = 10_000;
/** A store has finished its splits and compactions when it needs less than this of a second. */
const QUIET_US = 50_000;
const SAMPLE_MS = 50;
/** Small enough to be full after a million rows, so that a rise beyond that is not the engine's. */
const ENGINE_MEMORY = {
  RUTILE_STORAGE_BLOCK_CACHE_CAPACITY: "32MiB",
  RUTILE_ROCKSDB_DEFAULTCF_WRITE_BUFFER_SIZE: "32MiB",
};

/** Does the work on a cluster, and returns the processor time of its own program, in µs. */
type Driver = (pd: string, begin: () => Promise<void>) => Promise<number>;

interface Step {
  readonly seconds: number;
  readonly megabytes: number;
}

async function onStore(dir: string, binding: DiskBinding, driver: Driver): Promise<Step> {
  const env = { RUTILE_ENGINE_BINDING: binding, ...ENGINE_MEMORY };
  const store = new Rutile(["start", ...ANY_PORTS, "--data-dir", dir], {
    env,
    nodeFlags: profilerFlags(),
  });
  let sampler: NodeJS.Timeout | undefined;
  try {
    const { pd } = await store.ready();
    const usage = () => usageOf(store.child.pid);
    let before = usage();
    let peak = 0;
    const ownUs = await driver(pd ?? "", async () => {
      do {
        before = usage();
        await sleep(1000);
      } while (usage().cpuUs - before.cpuUs > QUIET_US);
      before = usage();
      sampler = setInterval(() => {
        peak = Math.max(peak, usage().rss - before.rss);
      }, SAMPLE_MS);
    });
    return { seconds: (ownUs + usage().cpuUs - before.cpuUs) / 1e6, megabytes: peak / 1e6 };
  } finally {
    clearInterval(sampler);
    await Tidb.killAll();
    await store.stop();
  }
}

/** Runs `work` on a TiDB, which then stops in order, so that the next one need not wait for its leases. */
function byTidb(work: (tidb: Tidb) => Promise<unknown>): Driver {
  return async (pd, begin) => {
    const tidb = await Tidb.start({ pd });
    await begin();
    const before = usageOf(tidb.pid).cpuUs;
    await work(tidb);
    const spentUs = usageOf(tidb.pid).cpuUs - before;
    await tidb.stop();
    return spentUs;
  };
}

const byStatement = (sql: string): Driver => byTidb(async (tidb) => (await tidb.connect()).run(sql));

function byCtl(...args: string[]): Driver {
  return async (pd, begin) => {
    await begin();
    const timed = ["-c", '"$@" >/dev/null && times', "-", process.execPath, MAIN, "ctl", "--pd", pd, ...args];
    const { code, stderr, stdout } = await runAsync("bash", timed, process.env, 0);
    if (code !== 0) throw new Error(stderr);
    // The second line has the user and system time of the shell's children.
    const times = [...(stdout.split("\n")[1] ?? "").matchAll(/(\d+)m([\d.]+)s/g)];
    return times.reduce((sum, [, minutes, seconds]) => sum + 1e6 * (60 * Number(minutes) + Number(seconds)), 0);
  };
}

/** Creates the table through TiDB, and writes its rows into the stopped store: SQL would take an hour. */
async function fill(dir: string, binding: DiskBinding, rows: number): Promise<void> {
  let tableId = 0n;
  const create = async (tidb: Tidb): Promise<void> => {
    const sql = await tidb.connect();
    await sql.run("create database shop", "use shop", CREATE_TABLE.replace(", key (k)", ""));
    const query = "select tidb_table_id from information_schema.tables where table_name = 'sbtest'";
    tableId = BigInt((await sql.value(query)) ?? 0);
  };
  await onStore(dir, binding, byTidb(create));
  // This process can load only one binding, and the other benches take librocksdb if it is there.
  const own = librocksdbPresent() ? "librocksdb" : "rocksdb";
  const engine = await openDiskEngine(own, join(dir, "store", "db"));
  const commitTs = composeTs(BigInt(Date.now() - 1000), 1n);
  const batch = engine.newWriteBatch();
  for (const { key, value: shortValue } of storedRows(rows)) {
    key.set(encodeI64(tableId), 1);
    const write = newWrite({ type: WRITE_TYPE.put, startTs: commitTs - 1n, shortValue });
    batch.put("write", dataKey(keyAppendTs(keyFromRaw(key), commitTs)), encodeWrite(write));
    if (batch.count < FILL_BATCH_ROWS) continue;
    await engine.write(batch, { sync: false });
    batch.clear();
  }
  await engine.write(batch, { sync: true });
  await engine.close();
}

export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  if (!tidbPresent()) return [];
  const rows = Number(flags.records ?? (mode === "smoke" ? 1000 : 1_000_000));
  const binding = flags.binding === "librocksdb" ? "librocksdb" : "rocksdb";
  const path = (name: string): string => join(tmpDir("bench"), name);
  const [source, ofCtl, ofBr] = [path("source"), path("ctl"), path("br")];
  await fill(source, binding, rows);
  // `ctl` has no counterpart to BR's checksums by the coprocessor.
  const steps = [
    ["backup", "ctl", source, byCtl("backup", ofCtl)],
    ["backup", "BR", source, byStatement(`backup database shop to 'local://${ofBr}' checksum = false`)],
    ["restore", "ctl", path("restored"), byCtl("restore", ofCtl)],
    ["restore", "BR", path("restored"), byStatement(`restore database shop from 'local://${ofBr}' checksum = false`)],
  ] as const;
  const reports: Report[] = [];
  for (const [name, series, dir, driver] of steps) {
    if (series === "ctl" && flags.alone === true) continue;
    const { megabytes, seconds } = await onStore(dir, binding, driver);
    for (const [what, unit, value] of [
      ["time", "s", seconds],
      ["memory", "MB", megabytes],
    ] as const) {
      const figures = {
        median: value,
        p99: value,
        samples: 1,
        hash: `${rows}`,
        better: "lower",
      } as const;
      reports.push({
        name: `${name}, ${what}`,
        params: { rows, binding },
        series,
        unit,
        ...figures,
      });
    }
  }
  return reports;
}
