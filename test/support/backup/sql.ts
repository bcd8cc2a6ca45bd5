/** Tables for the tests of BR, and the sums by which two clusters are compared. */
import { Cluster, type ClusterOptions } from "../../../src/testing/index.js";
import { QUICK } from "../cluster_load.js";
import type { SqlClient, SqlRow } from "../tidb/client.js";
import { Tidb } from "../tidb/server.js";

/** Makes a table of `2 ** doublings` rows, half of them with a long value that hardly compresses. */
export async function fillArchive(sql: SqlClient, doublings: number): Promise<void> {
  const text = "concat(sha2(rand(), 512), if(id % 2 = 0, '', concat(sha2(rand(), 512), sha2(rand(), 512))))";
  await sql.run(
    "create table archive (id int primary key, n int, body text, unique key (n))",
    "insert into archive values (0, 0, null)",
    "create table parts (id int, name varchar(20), key (name)) partition by hash (id) partitions 2",
    "create table empty_one (id int)",
  );
  for (let count = 1; count < 2 ** doublings; count *= 2) {
    await sql.run(`insert into archive select id + ${count}, n - ${count}, ${text} from archive`);
  }
  await sql.run("insert into parts select id, left(body, 20) from archive where id < 100");
}

/** Returns the number of rows and a sum over all their columns, for each table of the client's database. */
export async function tableSums(sql: SqlClient): Promise<SqlRow[]> {
  const sums: SqlRow[] = [];
  for (const [table = null] of await sql.rows("show tables")) {
    const columns = (await sql.rows(`show columns from ${table}`)).map(([name]) => `\`${name}\``);
    const query = `select count(*), sum(crc32(concat_ws('|', ${columns.join(", ")}))) from ${table}`;
    sums.push([table, ...((await sql.rows(query))[0] ?? [])]);
  }
  return sums;
}

/** Runs `work` with a cluster of processes, and ends it and every TiDB. */
export async function withCluster<T>(
  options: ClusterOptions,
  work: (cluster: Cluster, pd: string) => Promise<T>,
): Promise<T> {
  const cluster = new Cluster({ ...options, config: { ...QUICK, ...options.config } });
  try {
    await cluster.start();
    await cluster.ready();
    const result = await work(cluster, cluster.pdEndpoints[0] as string);
    if (cluster.deaths.length > 0) throw new Error(cluster.deaths.join("\n"));
    return result;
  } finally {
    await Tidb.killAll();
    await cluster.stop();
  }
}
