/** What a store remembers for PD, and how it treats ids that it has seen and an old copy of its data. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, toHex, utf8 } from "../../../../src/base/index.js";
import { STORE_MEMORY_KEY } from "../../../../src/format/codec/index.js";
import { NO_MARKS } from "../../../../src/format/region/index.js";
import { type CommandResult, enginePort, type PdPort, readStoreMemory } from "../../../../src/store/raftstore/index.js";
import { StoreMarks } from "../../../../src/store/raftstore/shared/marks.js";
import { LogLines } from "../../../support/log_lines.js";
import { RaftCluster } from "../../../support/raft/cluster.js";
import { memoryEngine } from "../../../support/store/fixture.js";

/** PERSISTED: a record as stores write it. */
const RECORD = "080110051a1708e807108827180320092a080801120473686f70320104";

test("the record of a store's memory keeps its bytes", async () => {
  const engine = await memoryEngine();
  const marks = new StoreMarks(enginePort(engine, (error) => assert.unreachable(error.message)));
  const keyspaces = [{ id: 1, name: "shop" }];
  const told = {
    idEnd: 1000,
    timestampMs: 5000,
    etcdRevision: 3n,
    gcSafePoint: 9n,
    keyspaces,
    removedStoreIds: [4],
  };
  marks.noteId(5);
  await new Promise<void>((resolve) => marks.advance(resolve));
  await new Promise<void>((resolve) => marks.keepDurably(told, resolve));
  assert.is(toHex(engine.get("raft", STORE_MEMORY_KEY) as Uint8Array), RECORD);
  assert.equal(readStoreMemory(engine), { generation: 1, highestId: 5, marks: told });
  const batch = engine.newWriteBatch();
  batch.put("raft", STORE_MEMORY_KEY, fromHex(RECORD).subarray(0, 9));
  await engine.write(batch, { sync: true });
  assert.throws(() => readStoreMemory(engine), /record of PD's marks is damaged/);
});

/** Asks the leader to split with the ids that PD gives next; returns "ok" or the refusal. */
async function split(cluster: RaftCluster, key: string, firstId: number): Promise<string> {
  const leader = await cluster.mustLead();
  cluster.pd.askBatchSplit = async ({ peers }) => ({
    ok: true,
    value: [{ newRegionId: firstId, newPeerIds: peers.map((_, i) => firstId + 1 + i) }],
  });
  const answers: CommandResult<unknown>[] = [];
  const { confVer, version } = leader.peer(2)?.region ?? { confVer: 0, version: 0 };
  const done = (result: CommandResult<unknown>): void => void answers.push(result);
  const request = { confVer, version, splitKeys: [utf8(key)], reason: "client", done } as const;
  leader.live.send(2, { kind: "splitRegion", request });
  await cluster.until("an answer", () => answers.length > 0);
  return answers.map((answer) => (answer.ok ? "ok" : answer.error.message)).join();
}

test("a split is refused for the id of a region, of a peer, and of a tombstone after a restart", async () => {
  const cluster = await RaftCluster.open({ stores: 1 });
  await cluster.mustPut("n", "kept");
  assert.is(await split(cluster, "g", 20), "ok");
  assert.match(await split(cluster, "t", 20), "refuses the id 20");
  assert.match(await split(cluster, "t", 10), "refuses the id 11");
  const store = cluster.store(1);
  await cluster.mustLead(20);
  const target = store.peer(2)?.region;
  assert.ok(target);
  await cluster.mustAdmin(20, () => ({ kind: "prepareMerge", target, minIndex: 0 }));
  await cluster.until("the merge", () => store.peer(2)?.region.startKey.length === 0);
  await cluster.restart(1);
  assert.is(readStoreMemory(store.engine).highestId, 21);
  assert.match(await split(cluster, "t", 20), "refuses the id 20");
  assert.is(await split(cluster, "t", 15), "ok", "a lower id that nothing has is fine");
  assert.is(await cluster.mustGet("n"), "kept");
});

test("an order to add a peer is refused for an id in use, and a learner is still promoted", async () => {
  const cluster = await RaftCluster.open({ stores: 2, voters: 1 });
  assert.is(await split(cluster, "g", 20), "ok");
  const { markReports } = cluster.store(1).live;
  const refusal = (id: number, regionId: number): string | undefined => {
    const changePeers = [{ type: 0, peer: { id, storeId: 2, role: 0 } }] as const;
    return markReports.checkOrder({
      regionId,
      confVer: 1,
      version: 2,
      targetPeer: undefined,
      changePeers,
    });
  };
  assert.match(refusal(21, 2) ?? "", "refuses the id 21");
  assert.match(refusal(20, 2) ?? "", "refuses the id 20");
  assert.equal([refusal(21, 20), refusal(30, 2), refusal(30, 2)], [undefined, undefined, undefined]);
});

test("PD hears of a new, durable generation soon after a split, and when the store stops", async () => {
  const cluster = await RaftCluster.open({ stores: 1 });
  const store = cluster.store(1);
  const heard: number[] = [];
  const exchangeMarks: PdPort["exchangeMarks"] = async ({ memory: { generation } }) => {
    assert.is(readStoreMemory(store.engine).generation, generation);
    heard.push(generation);
    return { ok: true, value: { marks: NO_MARKS, generation } };
  };
  Object.assign(cluster.pd, { exchangeMarks });
  store.live.markReports.start(3_600_000);
  await cluster.mustPut("a", "first");
  await cluster.tick(3);
  const before = heard.length;
  await cluster.tick(3);
  assert.is(heard.length, before, "nothing has changed");
  assert.is(await split(cluster, "g", 20), "ok");
  await cluster.until("a report", () => heard.length > before, 3);
  await cluster.tick(3);
  const last = heard.at(-1) as number;
  await store.live.stop();
  assert.is(heard.at(-1), last + 1);
});

test("a running store warns of an old copy only if PD has seen a later generation", async () => {
  const logger = new LogLines();
  const cluster = await RaftCluster.open({ stores: 1, logger });
  const warningsIf = async (ahead: number): Promise<number> => {
    let isAnswered = false;
    const exchangeMarks: PdPort["exchangeMarks"] = async ({ memory }) => {
      isAnswered = true;
      return { ok: true, value: { marks: NO_MARKS, generation: memory.generation + ahead } };
    };
    Object.assign(cluster.pd, { exchangeMarks });
    cluster.store(1).live.markReports.start(3_600_000);
    cluster.store(1).live.markReports.hurry();
    await cluster.until("a report", () => isAnswered);
    await cluster.settle();
    return logger.lines.filter(({ message }) => message.includes("old copy")).length;
  };
  assert.equal([await warningsIf(0), await warningsIf(1)], [0, 1]);
});

test("a replica that has forgotten entries ends its store with the cause, and stays refusable", async () => {
  const cluster = await RaftCluster.open();
  await cluster.mustPut("a", "in the copy");
  await cluster.mustTransfer(2, 1);
  const store = cluster.store(3);
  const copied = [...store.journal];
  await cluster.mustPut("b", "acknowledged");
  store.crash();
  store.replaceDisk();
  store.open();
  for (const batch of copied) await store.engine.writeBytes(batch, { sync: true });
  new StoreMarks(enginePort(store.engine, (error) => assert.unreachable(error.message))).advance(() => {});
  await cluster.until("a generation", () => readStoreMemory(store.engine).generation === 1);
  store.start();
  await cluster.until("the store ends", () => store.fatal.length > 0);
  await cluster.tick(5);
  assert.equal(
    store.fatal.map(({ code }) => code),
    ["RUTILE:Store:OldCopy"],
  );
  assert.match(store.fatal[0]?.message ?? "", /region 2 has acknowledged entry \d+, but its log ends/);
  assert.is(readStoreMemory(store.engine).generation, 0, "PD has seen a higher one");
  assert.is(await cluster.mustGet("b"), "acknowledged");
});

test.run();
