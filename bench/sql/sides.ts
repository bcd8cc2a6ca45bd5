/** The two sides of the SQL bench: a TiDB on Rutile and one on its own store, each with sysbench's table. */
import { join } from "node:path";
import { ENGINE_DIR } from "../../src/node/index.js";
import { openDiskEngine } from "../../test/support/engine/harness.js";
import { ANY_PORTS, Rutile } from "../../test/support/process/rutile.js";
import type { SqlClient } from "../../test/support/tidb/client.js";
import { Tidb } from "../../test/support/tidb/server.js";
import { CREATE_TABLE, insertsOf, storedTable } from "../../test/support/tidb/sysbench.js";
import { tmpDir } from "../../test/support/tmp.js";
import { benchBinding, profilerFlags } from "../server/support/processes.js";
import { writeVersions } from "../server/support/versions.js";

const CLIENTS = 8;
/** Without it, TiDB would answer repeated queries from the responses that it keeps. */
const NO_CACHE = "tikv-client = { copr-cache = { capacity-mb = 0.0 } }";

export interface Side {
  readonly series: string;
  readonly tidb: Tidb;
  readonly clients: readonly [SqlClient, ...SqlClient[]];
  /** TiDB's own store has no process. */
  readonly store: Rutile | undefined;
}

async function start(series: string, store?: Rutile): Promise<Side> {
  const pd = store && (await store.ready()).pd;
  const tidb = await Tidb.start({ config: NO_CACHE, ...(pd != null && { pd }) });
  const connect = () => tidb.connect("root", "", "test");
  const clients = await Promise.all(Array.from({ length: CLIENTS }, connect));
  return { series, tidb, clients: clients as [SqlClient], store };
}

export async function stop({ store, tidb }: Side): Promise<void> {
  await tidb.stop();
  await store?.stop();
}

async function openEmbedded(rows: number): Promise<Side> {
  const side = await start("embedded");
  await side.clients[0].run(CREATE_TABLE);
  const inserts = insertsOf(rows);
  const drain = async (client: SqlClient): Promise<void> => {
    for (const insert of inserts) await client.run(insert);
  };
  await Promise.all(side.clients.map(drain));
  return side;
}

/** TiDB creates the table; its rows go into the engine while the store is stopped. */
async function openRutile(rows: number): Promise<Side> {
  const dataDir = join(tmpDir("sql"), "data");
  const args = ["start", ...ANY_PORTS, "--data-dir", dataDir];
  const empty = await start("rutile", new Rutile(args));
  await empty.clients[0].run(CREATE_TABLE);
  const tableId = await empty.clients[0].value(
    "select tidb_table_id from information_schema.tables where table_name = 'sbtest'",
  );
  await stop(empty);
  const engine = await openDiskEngine(benchBinding(), join(dataDir, "store", ENGINE_DIR));
  await writeVersions(engine, storedTable(rows, Number(tableId)));
  await engine.close();
  return start("rutile", new Rutile(args, { nodeFlags: profilerFlags() }));
}

/** How each side is opened with so many rows. */
export const SIDES = { embedded: openEmbedded, rutile: openRutile } as const;
