/**
 * The reads of a collection that take one call, and what they do when the store declines its part of that.
 * @variants API=V1,V2
 */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RegionSender } from "../../../src/client/region/request.js";
import { type Client, open } from "../../../src/open/index.js";
import { DIRECT, packPage, pageRequestOf } from "../../../src/rpc/link/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { startTxnCluster } from "../../support/txn/cluster.js";
import { bypass, failure, idsOf } from "./support.js";

const apiVersion = process.env.API === "V2" ? "V2" : "V1";
const API_V2 = { "storage.api-version": 2, "storage.enable-ttl": true };
const IDS = Array.from({ length: 300 }, (_, id) => id);
const INDEXES = {
  mail: { on: "mail", unique: true },
  rank: {
    on: [
      { field: "team", fold: true },
      { field: "id", desc: true },
    ],
  },
  tag: { on: { field: "tags", each: true } },
  whole: { on: "team", covering: true },
} as const;

test.after.each(() => mock.restoreAll());

async function rowsOf(db: Client, view: "json" | "values" = "json") {
  const rows = await (db[view] as Client["json"]).collection(`row_${view}`, { key: ["id", "part"], indexes: INDEXES });
  await rows.batchPut(IDS.map((id) => ({ id, part: "\0é", mail: `${id}@`, team: "A\0", tags: [1, 2] })));
  return rows;
}

type Rows = Awaited<ReturnType<typeof rowsOf>>;
const pageOf = async (rows: Rows, more = {}) =>
  idsOf((await rows.index("rank").page({ equal: ["a\0"], limit: 3, ...more })).records);

/** Returns the result of a read, and the number of its requests to stores. */
async function counted(read: () => Promise<unknown>): Promise<[unknown, number]> {
  const sends = (["send", "sendDirect"] as const).map((name) => mock.method(RegionSender.prototype, name));
  const result = await read();
  const count = sends.reduce((sum, it) => sum + it.mock.callCount(), 0);
  for (const it of sends) it.mock.restore();
  return [result, count];
}

const READS: [(rows: Rows) => Promise<unknown>, unknown][] = [
  [(rows) => pageOf(rows), [299, 298, 297]],
  [(rows) => pageOf(rows, { reverse: true }), [0, 1, 2]],
  [(rows) => pageOf(rows, { filter: ({ id }: { id: number }) => id % 2 === 0 }), [298, 296, 294]],
  [(rows) => pageOf(rows, { limit: 255 }), IDS.slice(45).reverse()],
  [async (rows) => idsOf((await rows.index("tag").page({ equal: [2], limit: 2 })).records), [0, 1]],
  [async (rows) => idsOf((await rows.index("whole").page({ limit: 2 })).records), [0, 1]],
  [async (rows) => idsOf((await rows.page({ equal: [7] })).records), [7]],
  [(rows) => rows.index("rank").count({ equal: ["a\0"] }), 300],
];

for (const view of ["json", "values"] as const) {
  test(`a page or a count takes one call in the ${view} view`, async () => {
    await using db = await open(":memory:", { apiVersion });
    const rows = await rowsOf(db, view);
    for (const [i, [read, result]] of READS.entries())
      assert.equal(await counted(() => read(rows)), [result, 1], `${i}`);
    const byMail = async () =>
      idsOf(
        await rows
          .index("mail")
          .scan({ equal: ["7@"] })
          .toArray(),
      );
    assert.equal(await counted(byMail), [[7], view === "json" ? 1 : 2]);
    assert.equal(await counted(() => pageOf(rows, { limit: 256 })), [IDS.slice(44).reverse(), 2]);
    assert.equal(idsOf(await rows.index("rank").scan().toArray()), IDS.toReversed());
  });
}

test("gets by a unique index share two requests, and follow a value that moves between them", async () => {
  await using db = await open(":memory:", { apiVersion });
  const rows = await rowsOf(db);
  const byMail = (id: number) => rows.index("mail").get(`${id}@`);
  assert.equal(await counted(() => Promise.all([1, 2, 3].map(byMail)).then(idsOf)), [[1, 2, 3], 2]);
  const row = (id: number, mail: string) => ({ id, part: "\0é", mail });
  for (let id = 500; id < 510; id++)
    assert.is((await Promise.all([byMail(id), rows.insert(row(id, `${id}@`))]))[0], undefined);
  await failure(rows.index("mail").get(7), "InvalidArgument", "holds strings");
  const changes: [() => Promise<unknown>, number | undefined][] = [
    [() => rows.batchPut([row(7, "8@"), row(8, "7@")]), 8],
    [() => rows.put(row(8, "other")), undefined],
  ];
  for (const [change, id] of changes) {
    const { sendDirect } = RegionSender.prototype;
    const sends = mock.method(RegionSender.prototype, "sendDirect");
    sends.mock.mockImplementationOnce(
      async function (this: RegionSender, ...given: Parameters<typeof sendDirect>) {
        sends.mock.restore();
        await change();
        return sendDirect.apply(this, given);
      } as typeof sendDirect,
      1,
    );
    assert.is((await byMail(7))?.id, id);
  }
});

test("a count leaves out the jobs of a queue that lie between two collections, or two sections", async () => {
  await using db = await open(":memory:", { apiVersion });
  for (const name of ["a", "c"]) {
    const rows = await db.json.collection(name, { key: "id", indexes: { n: { on: "id" } } });
    await rows.batchPut(IDS.map((id) => ({ id })));
  }
  const countFrom = (start: string[]) => db.count({ start, end: ["c", "#record", 299] });
  const starts = [
    ["a", "#record"],
    ["c", "#index"],
  ];
  const before = await Promise.all(starts.map(countFrom));
  for (const name of [["b"], ["c", "#jobs"]]) await db.json.queue(name).add(1);
  assert.equal(
    [before, await Promise.all(starts.map(countFrom))],
    [
      [900, 599],
      [900, 599],
    ],
  );
});

test("a store that ignores the lookups, as 0.8.0 does, gives the same results", async () => {
  await using db = await open(":memory:", { apiVersion });
  const rows = await rowsOf(db);
  const { sendDirect } = RegionSender.prototype;
  mock.method(
    RegionSender.prototype,
    "sendDirect",
    function (this: RegionSender, ...given: Parameters<typeof sendDirect>) {
      if (given[1] === DIRECT.scan) given[2] = packPage({ ...pageRequestOf(given[2]), lookups: undefined });
      return sendDirect.apply(this, given);
    },
  );
  for (const [read, result] of READS) assert.equal(await read(rows), result);
});

test("a page skips a missing record, names a damaged one, and sees a dropped index", async () => {
  await using db = await open(":memory:", { apiVersion });
  const rows = await rowsOf(db);
  await bypass(db, ["row_json", "#record", 298, "\0é"], undefined);
  assert.equal(await counted(() => pageOf(rows)), [[299, 297], 1]);
  await bypass(db, ["row_json", "#record", 297, "\0é"], Uint8Array.of(0xff));
  await failure(pageOf(rows), "Undecodable", '"#record",297');
  await (await db.json.collection("row_json", { key: ["id", "part"] })).dropIndex("rank");
  await failure(pageOf(rows), "CollectionMismatch", "dropped");
  await failure(rows.index("rank").count(), "CollectionMismatch", "dropped");
});

test("a page is of one state while records move, in one Region, in several, and on several stores", async () => {
  const config = { "schedule.leader-schedule-limit": 0, ...(apiVersion === "V2" && API_V2) };
  const { cluster, stop } = await startTxnCluster({ stores: 3, config });
  try {
    await using db = await open(cluster.pdEndpoints, PATIENT);
    const rows = await rowsOf(db);
    const check = async (calls: number): Promise<void> => {
      let [isSwapped, isDone] = [false, false];
      const swapping = (async () => {
        for (let round = 0; round < 20; round++) {
          await db.transaction(async (txn) => {
            for (const id of [299, 298]) {
              const team = (id + round) % 2 === 0 ? "a\0" : "b";
              await rows.update([id, "\0é"], (old) => ({ ...old, team }), { txn });
            }
          });
          isSwapped = true;
        }
        isDone = true;
      })();
      while (!isDone) {
        const wasSwapped = isSwapped;
        const { records } = await rows.index("rank").page({ equal: ["a\0"], limit: 2 });
        assert.ok(records.every(({ team }) => team !== "b") && (!wasSwapped || records[1]?.id === 297));
      }
      await swapping;
      await eventually(`a page takes ${calls} calls`, async () => (await counted(() => pageOf(rows)))[1] === calls);
    };
    await check(1);
    const { id } = await cluster.splitAt(["row_json", "#record"], { kind: "txn" });
    const own = await cluster.leaderOf(["row_json"], { kind: "txn" });
    await cluster.transferLeader(id, own);
    await check(1);
    await cluster.transferLeader(id, (own + 1) % 3);
    await check(3);
  } finally {
    await stop();
  }
});

test.run();
