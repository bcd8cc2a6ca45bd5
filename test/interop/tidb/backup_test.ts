/**
 * TiDB's BACKUP while clients order and pay, and RESTORE into a cluster with the other binding, both with
 * their checksums. Each runs once undisturbed, and once while a store is killed.
 * @full
 * @variants STORES=1,3
 * @timeout 900
 * @cluster
 */
import { readdirSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Cluster } from "../../../src/testing/index.js";
import { fillArchive, tableSums, withCluster } from "../../support/backup/sql.js";
import { runCtl } from "../../support/client/ctl.js";
import { bindingPresent } from "../../support/engine/harness.js";
import { eventually } from "../../support/eventually.js";
import { scrape } from "../../support/metrics/page.js";
import { seedOf } from "../../support/seeds.js";
import type { SqlClient, SqlRow } from "../../support/tidb/client.js";
import { checkOrders, OrderLoad } from "../../support/tidb/order_load.js";
import { checkTables } from "../../support/tidb/script.js";
import { Tidb, tidbPresent } from "../../support/tidb/server.js";
import { tmpDir } from "../../support/tmp.js";

const stores = Number(process.env.STORES ?? 1);
const BINDINGS = stores === 1 ? ["rocksdb", "librocksdb"] : ["librocksdb", "rocksdb"];
/** With it, a statement takes seconds, so that a store is killed in its middle. */
const SLOWLY = "rate_limit = 1 MB/second";
/** In this release, two ranges that connect to a store again close each other's connection, and fail. */
const ONE_RANGE = "concurrency = 1";

interface Backup {
  readonly folder: string;
  /** Of the tables at its timestamp. */
  readonly sums: readonly SqlRow[];
}

/** Runs a statement, and kills and restarts the first store on which a metric grows meanwhile. */
async function withKill(cluster: Cluster, metric: string, statement: () => Promise<SqlRow[]>) {
  const counts = () =>
    Promise.all(cluster.stores.map(async ({ statusAddress }) => (await scrape(statusAddress ?? "")).get(metric)));
  const before = await counts();
  let isOver = false;
  const running = statement().finally(() => {
    isOver = true;
  });
  running.catch(() => {});
  const { index } = await eventually(`${metric} grows`, async () => {
    if (isOver) throw new Error(`the statement has ended before the kill: ${await running}`);
    const now = await counts();
    return cluster.stores.find((_, i) => (now[i] ?? 0) > (before[i] ?? 0));
  });
  await cluster.kill(index);
  assert.not.ok(isOver, "the store was killed during the statement");
  await cluster.restart(index);
  return running;
}

async function backUp(sql: SqlClient, run: (statement: string) => Promise<SqlRow[]>): Promise<Backup> {
  const folder = tmpDir("br");
  const [answer] = await run(`backup database shop to 'local://${folder}' checksum = true`);
  assert.ok(readdirSync(folder).includes("backupmeta"));
  await sql.run(`set @@tidb_snapshot = '${answer?.[2]}'`);
  const sums = await tableSums(sql);
  await sql.run("set @@tidb_snapshot = ''");
  return { folder, sums };
}

function takeBackups(): Promise<readonly [Backup, Backup]> {
  const config = { "engine.binding": BINDINGS[0] as string, "backup.sst-max-size": "512KiB" };
  return withCluster({ stores, config }, async (cluster, pd) => {
    const tidb = await Tidb.start({ pd });
    const load = new OrderLoad(tidb, seedOf(1), 20);
    await load.start();
    const sql = await tidb.connect("root", "", "shop");
    await fillArchive(sql, 15);
    await eventually("the load has begun", () => load.committed > 20);
    const undisturbed = await backUp(sql, (statement) => sql.rows(statement));
    const disturbed = await backUp(sql, (statement) =>
      withKill(cluster, 'tikv_backup_range_size_bytes_count{cf="default"}', () =>
        sql.rows(`${statement} ${SLOWLY} ${ONE_RANGE}`),
      ),
    );
    await load.finish();
    assert.not.equal(disturbed.sums, undisturbed.sums, "the load went on");
    return [undisturbed, disturbed];
  });
}

async function checkRestored(sql: SqlClient, pd: string, { sums }: Backup): Promise<void> {
  await sql.run("use shop");
  await checkTables(sql);
  await checkOrders(sql);
  assert.equal(await tableSums(sql), sums);
  await sql.run("insert into archive values (-1, 1, 'after the restore')", "drop database shop");
  const { out } = await runCtl("--pd", pd, "scheduler", "list");
  assert.match(out, /balance-leader/);
  assert.not.match(out, /paused/, "the balancers run again");
}

const isPresent = tidbPresent() && bindingPresent("librocksdb");

(isPresent ? test : test.skip)("BACKUP under load and RESTORE, also with a store killed", async () => {
  const [undisturbed, disturbed] = await takeBackups();
  await withCluster({ stores, config: { "engine.binding": BINDINGS[1] as string } }, async (cluster, pd) => {
    const sql = await (await Tidb.start({ pd })).connect();
    const restore = ({ folder }: Backup): string => `restore database shop from 'local://${folder}' checksum = true`;
    await sql.run(restore(undisturbed));
    await checkRestored(sql, pd, undisturbed);
    await withKill(cluster, "tikv_import_ingest_bytes_count", () => sql.rows(`${restore(disturbed)} ${SLOWLY}`)).catch(
      async (error: Error) => {
        // This release gives up when a call breaks. The user repeats it, over the part that is there.
        assert.match(error.message, /Restore failed: .*Unavailable/, error.message);
        await cluster.ready();
        await sql.run(restore(disturbed));
      },
    );
    await checkRestored(sql, pd, disturbed);
  });
});

test.run();
