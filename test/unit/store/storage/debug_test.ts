/** What operators read of a store: counts, the checksum by which replicas compare, pages of versions. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, utf8, utf8Decode } from "../../../../src/base/index.js";
import { type CfName, openMemoryEngine } from "../../../../src/engine/index.js";
import {
  dataKey,
  dataRange,
  encodeLock,
  encodeU64,
  encodeWrite,
  GC_SAFE_POINT_KEY,
  keyAppendTs,
  keyFromRaw,
  keyToRaw,
  LOCK_TYPE,
  newLock,
  newWrite,
  originKey,
  WRITE_TYPE,
} from "../../../../src/format/codec/index.js";
import { StoreDebug } from "../../../../src/store/storage/debug/store.js";
import { FakeRegions } from "../../../support/raft/fake_regions.js";
import { testScheduler } from "../../../support/time/scheduler.js";

type Entry = readonly [CfName, Uint8Array, Uint8Array];

const ALL = dataRange(EMPTY_BYTES, EMPTY_BYTES);
const keyOf = (name: string) => dataKey(keyFromRaw(utf8(name)));

/** A version that began one tick before `ts`; a put has its value in the default CF. */
function version(name: string, type: keyof typeof WRITE_TYPE, ts: bigint, value = "v", expiresTs = 0n): Entry[] {
  const write = encodeWrite(newWrite({ type: WRITE_TYPE[type], startTs: ts - 1n, expiresTs }));
  const entries: Entry[] = [["write", keyAppendTs(keyOf(name), ts), write]];
  if (type === "put") entries.push(["default", keyAppendTs(keyOf(name), ts - 1n), utf8(value)]);
  return entries;
}

function lock(name: string, startTs: bigint): Entry[] {
  return [["lock", keyOf(name), encodeLock(newLock({ type: LOCK_TYPE.put, primary: utf8(name), startTs, ttl: 1n }))]];
}

/** A store whose GC safe point is 100. */
async function storeOf(records: readonly Entry[][]): Promise<StoreDebug> {
  const engine = openMemoryEngine(() => {});
  const batch = engine.newWriteBatch();
  batch.put("raft", GC_SAFE_POINT_KEY, encodeU64(100n));
  for (const entry of records.flat()) batch.put(...entry);
  await engine.write(batch, { sync: false });
  return new StoreDebug(engine, new FakeRegions(engine), testScheduler());
}

const propertiesOf = async (records: readonly Entry[][]) =>
  (await storeOf(records)).rangeProperties(ALL, new AbortController());

const RAW: Entry[] = [["default", dataKey(utf8("raw")), utf8("v")]];
const LIVE = [version("a", "put", 120n), version("a", "put", 50n), version("c", "delete", 110n), lock("d", 130n), RAW];
/** In an order in which GC may delete it. */
const GARBAGE = [
  version("a", "rollback", 60n),
  version("a", "put", 40n),
  version("b", "put", 20n),
  version("b", "delete", 30n),
];

test("rows and versions are counted; what is no record is counted as an error", async () => {
  const all = await propertiesOf([...LIVE, ...GARBAGE, [["write", dataKey(utf8("x")), utf8("?")]]]);
  const names = [
    "min_ts",
    "max_ts",
    "num_rows",
    "num_puts",
    "num_deletes",
    "num_versions",
    "max_row_versions",
    "num_errors",
  ];
  assert.equal(
    names.map((name) => Number(all[`mvcc.${name}`])),
    [20, 130, 3, 4, 2, 7, 4, 1],
  );
});

test("the checksum stays while GC works, and changes with anything that can be read", async () => {
  const { checksum } = await propertiesOf(LIVE);
  for (const at of GARBAGE.keys()) {
    assert.is((await propertiesOf([...LIVE, ...GARBAGE.slice(at)])).checksum, checksum, `garbage from ${at} on`);
  }
  const others = [
    ...LIVE.map((lost) => LIVE.filter((kept) => kept !== lost)),
    [...LIVE, version("a", "put", 50n, "w")],
    [...LIVE, version("b", "put", 20n)],
  ];
  for (const [at, other] of others.entries())
    assert.is.not((await propertiesOf(other)).checksum, checksum, `change ${at}`);
});

test("the checksum leaves out a value that has expired at the safe point, and no other", async () => {
  const sumWith = async (...more: Entry[][]) => (await propertiesOf([...LIVE, ...more])).checksum;
  const older = version("e", "put", 20n);
  assert.is(await sumWith(older, version("e", "put", 30n, "v", 100n)), await sumWith());
  assert.is.not(await sumWith(version("e", "put", 30n, "v", 101n)), await sumWith());
});

test("pages hold each key once, with its lock, versions and values", async () => {
  const many = Array.from({ length: 300 }, (_, i) => version(`n${1000 + i}`, "put", 10n));
  const debug = await storeOf([...LIVE, lock("a", 125n), ...many]);
  const lines: string[] = [];
  for (let start: Uint8Array | undefined = ALL.start; start !== undefined;) {
    const page = debug.mvccPage({ ...ALL, start });
    assert.ok(page.rows.length < many.length);
    for (const { info, key } of page.rows) {
      lines.push(
        `${utf8Decode(keyToRaw(originKey(key)))} ${info.lock?.startTs ?? "-"} ` +
          `[${info.writes.map(({ commitTs }) => commitTs)}] ${info.values.length}`,
      );
    }
    start = page.next;
  }
  assert.equal(lines, [
    "a 125 [120,50] 2",
    "c - [110] 0",
    "d 130 [] 0",
    ...many.map((_, i) => `n${1000 + i} - [10] 1`),
  ]);
});

test("few ranges are read at a time, and a stop ends them", async () => {
  const debug = await storeOf(LIVE);
  const walks = Promise.allSettled([1, 2, 3, 4].map(() => debug.rangeProperties(ALL, new AbortController())));
  assert.ok(debug.isBusy);
  await debug.stop();
  assert.ok((await walks).every(({ status }) => status === "rejected"));
  assert.not.ok(debug.isBusy);
});

test.run();
