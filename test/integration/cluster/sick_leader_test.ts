/**
 * Processes with default timers, of which the leader's store lives but cannot do a leader's work.
 * sim/gates/failover_test.ts bounds how long service stops, in simulated time.
 * @full
 * @timeout 300
 * @cluster
 */
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { open } from "../../../src/open/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { withSmallDisk } from "../../support/engine/small_disk.js";
import { eventually } from "../../support/eventually.js";
import { tmpDir } from "../../support/tmp.js";

type Sicken = (cluster: Cluster, log: readonly string[]) => unknown;

/** Gives all leaders to the first store and makes it sick. A put, its watch and a job must then succeed. */
async function outlive(dataDir: string, reason: string, sicken: Sicken): Promise<void> {
  const log: string[] = [];
  const config = { "storage.reserve-space": "64MiB" };
  const cluster = new Cluster({ dataDir, config, shortTicks: false, onLog: (_, line) => log.push(line) });
  try {
    await cluster.start();
    await cluster.ready();
    for (const { id } of await cluster.regions()) await cluster.transferLeader(id, 0);
    const { text: db } = await open(`rutile://${cluster.pdEndpoints[0]}`, PATIENT);
    try {
      const [watch, jobs] = [db.watch("key"), db.queue("jobs")];
      const changes = watch[Symbol.asyncIterator]();
      const done: string[] = [];
      jobs.work(({ value }) => void done.push(value));
      await watch.ready;
      const serve = async (value: string): Promise<void> => {
        await Promise.all([db.put("key", value), jobs.add(value)]);
        assert.is((await changes.next()).value?.value, value);
        await eventually("the job", () => done.includes(value));
      };
      await serve("well");
      await sicken(cluster, log);
      const sickMs = performance.now();
      await serve("sick");
      console.log(`${reason}: served after ${Math.round(performance.now() - sickMs)} ms`);
    } finally {
      await db.close();
    }
    const metrics = await (await fetch(`http://${cluster.stores[0]?.statusAddress}/metrics`)).text();
    assert.match(metrics, /^rutile_raftstore_stepping_aside 1$/m);
    const told = log.filter((line) => line.includes("passes its leaders to other stores"));
    assert.equal([told.map((line) => line.includes(reason)), cluster.deaths], [[true], []], told.join("\n"));
  } finally {
    await cluster.stop();
  }
}

test("writes, watches and queue workers continue if the leader's disk is full", () =>
  withSmallDisk(256 * MIB, (disk) => {
    const dataDir = tmpDir("sick-leader");
    symlinkSync(disk.dir, join(dataDir, "store-1"));
    return outlive(dataDir, "it has no room for writes", (_, log) => {
      disk.fill(20 * MIB);
      return eventually("the store notices", () => log.some((line) => line.includes("the disk is full")));
    });
  }));

test("writes, watches and queue workers continue if the leader's store cannot reach PD", () =>
  outlive(tmpDir("sick-leader"), "it gets no timestamps from PD", (cluster) => cluster.cut({ from: 0, to: "pd" })));

test.run();
