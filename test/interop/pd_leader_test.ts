/**
 * TiDB and client-go on three PDs: they find the leader through any member, and follow it when it dies.
 * @full
 * @timeout 1200
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../support/eventually.js";
import { buildGo, runChecks } from "../support/interop.js";
import { ElectedPds } from "../support/pd/elected.js";
import { spawnEtcd } from "../support/pd/etcd_process.js";
import { ANY_STORE_PORTS, Rutile } from "../support/process/rutile.js";
import { hasProgram, requires } from "../support/requires.js";
import { Tidb, tidbPresent } from "../support/tidb/server.js";

const present = tidbPresent() && requires("etcd", () => hasProgram("etcd"));

(present ? test : test.skip)("TiDB and client-go outlive the leader of PD", async () => {
  const program = await buildGo("current", "failover");
  const etcd = await spawnEtcd();
  const pds = await ElectedPds.start([etcd.address]);
  const pd = pds.endpoints.join();
  const store = new Rutile(["store", "--memory", ...ANY_STORE_PORTS, "--pd-endpoints", pd]);
  try {
    await store.ready();
    const tidb = await Tidb.start({ pd });
    const run = (sql: string) =>
      eventually(sql, async () => {
        const client = await tidb.connect("root", "", "test");
        return client
          .rows(sql)
          .catch(() => undefined)
          .finally(() => client.close());
      });
    await run("create table if not exists old (n int primary key)");
    await run("replace into old values (1)");
    const leader = await pds.leader();
    const follower = pds.endpoints.find((address) => address !== leader.address) as string;
    const result = await runChecks(program, [follower], async () => void (await leader.process.kill()));
    assert.equal(result, { passed: ["before", "after"], failed: [] });
    await run("create table if not exists fresh (n int primary key)");
    await run("replace into fresh select n + 1 from old");
    assert.equal(await run("select n from fresh"), [["2"]]);
  } finally {
    await Promise.all([Tidb.killAll(), store.kill(), pds.stop(), etcd.stop()]);
  }
});

test.run();
