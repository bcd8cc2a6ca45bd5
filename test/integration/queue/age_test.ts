/** What a store does so that finished jobs do not slow a queue down. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import type { Cluster } from "../../../src/testing/index.js";
import { NO_DEADLINES, PATIENT } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { scrape } from "../../support/metrics/page.js";
import { HOUR_MS, onStore, reaches, upTo } from "./support.js";

const SMALL_REGIONS = {
  "coprocessor.region-split-keys": 600,
  "raftstore.region-split-check-diff": "1B",
  "raftstore.split-region-check-tick-interval": "10ms",
};

async function metricOf({ stores }: Cluster, series: string): Promise<number> {
  return (await scrape(stores[0]?.statusAddress as string)).get(series);
}

test("finished jobs split a Region only at four times its limit", () =>
  onStore(SMALL_REGIONS, async (db, cluster) => {
    const queue = db.queue("q");
    queue.work(() => {}, { concurrency: 64, leaseMs: HOUR_MS });
    // A job leaves four versions, and a Region may have 900.
    const run600 = async (): Promise<void> => {
      for (const _ of upTo(10)) {
        await Promise.all(upTo(60).map(() => queue.add("")));
        await reaches(queue);
      }
    };
    const checks = (type: string) => metricOf(cluster, `tikv_raftstore_check_split_total{type="${type}"}`);
    const { length } = await cluster.regions();
    await run600();
    const before = await checks("ignored");
    await eventually("a further check", async () => {
      await queue.add("");
      return (await checks("ignored")) > before;
    });
    assert.is(await checks("success"), 0);
    await run600();
    await eventually("a split", async () => (await cluster.regions()).length > length);
  }));

test("a new watch passes over deleted keys, unless it has to report them", () =>
  onStore({}, async (_, cluster) => {
    const db = await open(`rutile://${cluster.pdEndpoints[0]}`, { ...PATIENT, ...NO_DEADLINES });
    const readBytes = () => metricOf(cluster, "tikv_cdc_scan_disk_read_bytes_total");
    const range = { prefix: ["bell"] };
    try {
      const since = await db.timestamp();
      await db.batchDelete(upTo(2000).map((i) => ["bell", i]));
      await eventually("a watch that reads little", async () => {
        await db.count(range);
        const before = await readBytes();
        const watch = db.watch(range);
        await watch.ready;
        await watch.return();
        return (await readBytes()) - before < 2000;
      });
      await db.put(["bell", 1000], "last");
      let deletions = 0;
      for await (const { value } of db.watch({ since, ...range })) {
        if (value !== undefined) break;
        deletions++;
      }
      assert.is(deletions, 2000);
    } finally {
      await db.close();
    }
  }));

test.run();
