/**
 * Three hosts whose Regions split and merge by themselves. The thresholds are low, to suit a shared machine.
 * @full
 * @timeout 600
 * @cluster
 */
import { randomBytes, randomInt } from "node:crypto";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { sleep } from "../../../src/base/timers/index.js";
import { type Client, open } from "../../../src/open/index.js";
import { eventually } from "../../support/eventually.js";
import { etcdPresent, sameLine } from "../../support/hosts/machines.js";
import { regionsAt } from "../../support/hosts/regions.js";
import { Story } from "../../support/hosts/story.js";
import { LIMIT_MS } from "../../support/procedures/host.js";

const story = new Story("regions", etcdPresent());
const { machines } = story;
const KEYS = 3000;
const regions = () => regionsAt(machines.at(1));
const set = (words: string) => machines.must(`rutile ctl --pd 10.0.0.1 config set ${words}`);

let db: Client;
story.atEnd(async () => db?.close());

/** Runs `count` callers until `isOver`. */
async function calling(count: number, call: () => Promise<unknown>, isOver: Promise<unknown>): Promise<void> {
  let runs = true;
  const caller = async (): Promise<void> => {
    while (runs) await call();
  };
  const callers = Promise.all(Array.from({ length: count }, caller));
  await Promise.race([isOver, callers]).finally(() => {
    runs = false;
  });
  await callers;
}

const hasRegions = (count: number) => eventually(`${count} Regions`, async () => (await regions()).length === count);

story.step("Regions merge under writes, although each is too large for a merge in TiKV", async () => {
  for (const number of [1, 2, 3]) {
    machines.at(number).env = {
      RUTILE_RAFTSTORE_PD_STORE_HEARTBEAT_TICK_INTERVAL: "1s",
      RUTILE_RAFTSTORE_SPLIT_REGION_CHECK_TICK_INTERVAL: "1s",
      RUTILE_SPLIT_QPS_THRESHOLD: "50",
      RUTILE_SPLIT_REGION_CPU_OVERLOAD_THRESHOLD_RATIO: "1",
    };
  }
  await Promise.all([1, 2, 3].map((number) => machines.at(number).start(sameLine(number))));
  await machines.tolerant();
  db = await open(machines.local("rutile://10.0.0.1"), { timeoutMs: LIMIT_MS, retryBudgetMs: LIMIT_MS });
  for (let at = 100; at < 220; at++) await db.put(`blob/${at}`, randomBytes(MIB));
  await machines.must(`rutile ctl --pd 10.0.0.1 operator add --txn split-region ${(await regions())[0]?.id} blob/160`);
  await hasRegions(2);
  await set("schedule.split-merge-interval=1s");
  let count = 0;
  const add = async (): Promise<void> => {
    await db.transaction((txn) => Promise.all(["a", "z"].map((key) => txn.add(key, 1))));
    count++;
    await sleep(500);
  };
  await calling(1, add, hasRegions(1));
  assert.equal(await db.text.batchGet(["a", "z"]), [`${count}`, `${count}`]);
});

story.step("a Region is halved at the size for open(), and the halves stay apart", async () => {
  await set("--store all coprocessor.open-region-max-size=100MiB");
  await hasRegions(2);
  await sleep(5000);
  assert.is((await regions()).length, 2);
});

story.step("a table that is read evenly spreads over the hosts", async () => {
  await set("schedule.split-merge-interval=1h");
  await machines.must("rutile ctl --pd 10.0.0.1 scheduler pause balance-leader-scheduler 600");
  await db.text.batchPut(Array.from({ length: KEYS }, (_, at) => ({ key: `row/${at}`, value: `row/${at}` })));
  // Its leader counts as busy with any load.
  await set(`--store ${(await regions()).at(-1)?.leader} split.region-cpu-overload-threshold-ratio=0.01`);
  const read = async (): Promise<void> => {
    const key = `row/${randomInt(KEYS)}`;
    assert.is(await db.text.get(key), key);
  };
  const leaders = async (): Promise<number> => new Set((await regions()).slice(1).map((it) => it.leader)).size;
  await calling(
    64,
    read,
    eventually("three leaders", async () => (await leaders()) === 3),
  );
});

story.run();
