/** An unmodified TiDB with sysbench's table, on one Rutile store or on its own embedded store. */
import type { Rutile } from "../../test/support/process/rutile.js";
import type { SqlClient } from "../../test/support/tidb/client.js";
import { Tidb } from "../../test/support/tidb/server.js";
import { CREATE_TABLE, insertsOf } from "../../test/support/tidb/sysbench.js";
import type { Sample, Side } from "../goals/rows.js";
import { startBuild } from "../goals/servers.js";
import { LOADER_CORE, mainThreadUs, onCore, outputOf, usageOf } from "../server/support/processes.js";

export const TABLE = "sbtest1";
const FILL_CLIENTS = 4;
/** Without it, TiDB would answer repeated queries from the responses that it keeps. */
const NO_CACHE = "tikv-client = { copr-cache = { capacity-mb = 0.0 } }";
/** MySQL's numbers of a deadlock, a lock that timed out, a duplicate key and two write conflicts. */
const CONFLICTS = "1213,1205,1062,8002,9007";

export class Database {
  /** Whether a load has left old versions of rows. */
  isUpdated = false;
  private seed = 0;

  private constructor(
    private readonly tidb: Tidb,
    readonly client: SqlClient,
    /** The embedded store has no process. */
    private readonly store: Rutile | undefined,
    private readonly rows: number,
  ) {}

  /** TiDB shares a core with sysbench, and the store has the other. */
  static async open(side: Side, rows: number): Promise<Database> {
    const store = side.build === undefined ? undefined : startBuild(side.build, side.name);
    const pd = store && (await store.ready()).pd;
    const under = onCore(LOADER_CORE);
    const tidb = await Tidb.start({ config: NO_CACHE, under, ...(pd != null && { pd }) });
    const connect = () => tidb.connect("root", "", "test");
    const client = await connect();
    await client.run(CREATE_TABLE);
    const inserts = insertsOf(rows);
    const fill = async (): Promise<void> => {
      const own = await connect();
      for (const insert of inserts) await own.run(insert);
    };
    await Promise.all(Array.from({ length: FILL_CLIENTS }, fill));
    await client.run(`rename table sbtest to ${TABLE}`, `analyze table ${TABLE}`);
    return new Database(tidb, client, store, rows);
  }

  /** Runs `work`, which returns the number of its operations, and returns what each of them cost. */
  async measure(work: () => Promise<number>): Promise<Sample> {
    const pid = this.store?.child.pid;
    const used = () => ({
      ms: performance.now(),
      store: pid === undefined ? 0 : usageOf(pid).cpuUs,
      loop: pid === undefined ? 0 : mainThreadUs(pid),
      tidb: usageOf(this.tidb.pid).cpuUs,
    });
    const before = used();
    const done = await work();
    const after = used();
    return {
      perSecond: (1000 * done) / (after.ms - before.ms),
      serverUs: (after.store - before.store) / done,
      loopUs: (after.loop - before.loop) / done,
      clientUs: (after.tidb - before.tidb) / done,
    };
  }

  /** Lets sysbench load its table into a new database, without the index. Returns the number of rows. */
  async prepare(): Promise<number> {
    const database = `load${this.seed}`;
    await this.client.run(`create database ${database}`);
    await this.spawn("oltp_read_write", database, ["--create_secondary=off", "prepare"]);
    return this.rows;
  }

  /** Runs a load of sysbench, and returns the number of its transactions. */
  async sysbench(script: string, flags: readonly string[]): Promise<number> {
    const text = await this.spawn(script, "test", [...flags, "run"]);
    const done = Number(/^ +transactions: +(\d+)/m.exec(text)?.[1] ?? 0);
    if (done === 0) throw new Error(`sysbench ${script} finished no transaction:\n${text}`);
    return done;
  }

  private spawn(script: string, database: string, flags: readonly string[]): Promise<string> {
    return outputOf(LOADER_CORE, "sysbench", [
      script,
      "--db-driver=mysql",
      `--mysql-socket=${this.tidb.socket}`,
      "--mysql-user=root",
      `--mysql-db=${database}`,
      `--mysql-ignore-errors=${CONFLICTS}`,
      `--table-size=${this.rows}`,
      `--rand-seed=${++this.seed}`,
      ...flags,
    ]);
  }

  async stop(): Promise<void> {
    await this.tidb.kill();
    await this.store?.stop();
  }
}
