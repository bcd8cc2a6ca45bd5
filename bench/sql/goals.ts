/**
 * SQL through an unmodified TiDB on one store, on both bindings, and whether that meets the project's
 * goals. The same TiDB on its embedded store, which needs no network and syncs nothing, stands beside it.
 * The bench needs sysbench, and runs where the tests have built TiDB.
 */
import { isTidbBuilt } from "../../test/support/interop.js";
import { hasProgram } from "../../test/support/requires.js";
import { type GoalOptions, goalOptions } from "../goals/options.js";
import {
  BOTH_TIMES,
  chosenLines,
  type Goal,
  type Line,
  type Load,
  measureLines,
  type Rows,
  type Sample,
  SERVER_TIME,
  type Side,
} from "../goals/rows.js";
import { Servers } from "../goals/servers.js";
import { printGoals } from "../goals/table.js";
import type { BenchContext, Report } from "../harness.js";
import { Database, TABLE } from "./database.js";

const THREADS = 8;
/**
 * Transactions of each script for one second of `--seconds`. A round has a fixed number of them, so that
 * all sides hold the same number of old versions afterwards.
 */
const EVENTS = { point_select: 4000, read_only: 150, update_index: 1000, read_write: 150 };
/** Rows that the queries over the table read for one second of `--seconds`. */
const QUERY_ROWS = 300_000;
/** A query over fewer rows costs about as much as one over so many. */
const TABLE_ROWS_MIN = 5000;
const NPM_WITHIN_TWICE: Goal = { factor: 2, of: "librocksdb" };

type Script = keyof typeof EVENTS;

class SqlLoads {
  readonly databases = new Servers<Database>();

  constructor(private readonly options: GoalOptions) {}

  sysbench(script: Script): Load {
    return this.load(`sysbench ${script}`, (db) => db.measure(() => this.runScript(db, script)));
  }

  /** A query over the whole table after updates; its figures are for one row. */
  query(name: string, sql: string): Load {
    const { records, seconds } = this.options;
    const repeats = Math.ceil((QUERY_ROWS * seconds) / Math.max(records, TABLE_ROWS_MIN));
    return this.load(name, async (db) => {
      if (!db.isUpdated) await this.runScript(db, "read_write");
      return db.measure(async () => {
        for (let i = 0; i < repeats; i++) await db.client.rows(sql);
        return repeats * records;
      });
    });
  }

  prepare(): Load {
    return this.load("sysbench's load, a row", (db) => db.measure(() => db.prepare()));
  }

  addIndex(): Load {
    const load = this.load("ADD INDEX, a row", async (db) => {
      const sample = await db.measure(async () => {
        await db.client.run(`alter table ${TABLE} add index by_pad (pad)`);
        return this.options.records;
      });
      // ADMIN CHECK would look up each row, which takes longer than the backfill.
      const sums = `select count(*), bit_xor(crc32(concat(id, pad))) from ${TABLE} use index`;
      const ofRows = String(await db.client.rows(`${sums} ()`));
      const ofIndex = String(await db.client.rows(`${sums} (by_pad)`));
      if (ofRows !== ofIndex) throw new Error(`the index has ${ofIndex}, the rows ${ofRows}`);
      return sample;
    });
    return { ...load, isOnce: true };
  }

  private load(name: string, measure: (db: Database) => Promise<Sample>): Load {
    const open = (side: Side) => this.databases.of(side, "", () => Database.open(side, this.options.records));
    return { name, peers: ["embedded"], measure: async (side) => measure(await open(side)) };
  }

  private runScript(db: Database, script: Script): Promise<number> {
    const { seconds, threads = THREADS } = this.options;
    const events = Math.ceil(EVENTS[script] * seconds);
    db.isUpdated ||= script === "read_write";
    return db.sysbench(`oltp_${script}`, [`--threads=${threads}`, `--events=${events}`, "--time=0"]);
  }
}

/** Returns the line of the store's and TiDB's time together, which the embedded store can be compared with. */
function withTidb(load: Load, ...goals: Goal[]): Line {
  const title = `${load.name}, store and TiDB`;
  return { title, load, metric: BOTH_TIMES, ...(goals.length > 0 && { goals }) };
}

/** Adds the line of the store's own time, which `--server` compares between builds. */
function withStore(line: Line): Line[] {
  return [{ title: line.load.name, load: line.load, metric: SERVER_TIME, hidesPeers: true }, line];
}

function rowsOf(loads: SqlLoads): Rows {
  const embedded = (factor: number): Goal => ({ factor, of: "embedded" });
  const table = `${TABLE} use index ()`;
  const pointSelect = loads.sysbench("point_select");
  const sum = loads.query("SUM after updates, a row", `select sum(k) from ${table}`);
  const groups = `select k % 10, count(*), sum(k) from ${table} group by k % 10`;
  const ofStore = { metric: SERVER_TIME, goals: [NPM_WITHIN_TWICE], hidesPeers: true };
  return {
    point_select: [{ title: pointSelect.name, load: pointSelect, ...ofStore }, withTidb(pointSelect)],
    read_only: [withTidb(loads.sysbench("read_only"))],
    read_write: withStore(withTidb(loads.sysbench("read_write"), embedded(3))),
    update_index: [withTidb(loads.sysbench("update_index"))],
    sum: [withTidb(sum, embedded(1), NPM_WITHIN_TWICE)],
    count: [withTidb(loads.query("COUNT(*), a row", `select count(*) from ${table}`))],
    group_by: [withTidb(loads.query("GROUP BY, a row", groups))],
    load: withStore(withTidb(loads.prepare())),
    add_index: withStore(withTidb(loads.addIndex(), embedded(4))),
  };
}

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  const options = goalOptions(context);
  const loads = new SqlLoads(options);
  const lines = chosenLines(rowsOf(loads), options);
  if (!isTidbBuilt()) {
    console.log("sql: SKIP, needs TiDB; `node build/js/test/interop/build.js` builds it");
    return [];
  }
  if (!hasProgram("sysbench")) {
    console.log("sql: SKIP, needs sysbench");
    return [];
  }
  try {
    return printGoals(lines, await measureLines(lines, options, ["embedded"]), options);
  } finally {
    await loads.databases.stop();
  }
}
