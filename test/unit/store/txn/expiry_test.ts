/** The rules of values that expire (src/store/txn/rules.md#expiry) on a region in memory. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, fromHex, toHex, utf8 } from "../../../../src/base/index.js";
import {
  encodeLock,
  encodeWrite,
  LOCK_TYPE,
  newLock,
  newWrite,
  parseLock,
  parseWrite,
  WRITE_TYPE,
} from "../../../../src/format/codec/index.js";
import { flushedPairs, gcSlice } from "../../../../src/store/mvcc/index.js";
import { findDuplicates } from "../../../../src/store/txn/import.js";
import type { Mutation } from "../../../../src/store/txn/index.js";
import { TxnMust } from "../../../support/txn/must.js";
import { checkNotExists, encode, flushRequest, insert, lockOnly, put } from "../../../support/txn/requests.js";

const LONG = "x".repeat(300);
const UNTIL_50 = { expiresTs: 50n };

function commit(txn: TxnMust, startTs: number, ...mutations: Mutation[]): void {
  txn.mustPrewrite(mutations, "k", startTs);
  const keys = mutations.map(({ key }) => key);
  txn.must<"commit">({
    kind: "commit",
    keys,
    startTs: BigInt(startTs),
    commitTs: BigInt(startTs + 1),
  });
}

/** The key "k" has a lasting value from 11 on, and from 21 on one that expires at 50. */
function history({ underLock = false, value = "new" } = {}): TxnMust {
  const txn = new TxnMust();
  commit(txn, 10, put("k", "old"));
  commit(txn, 20, put("k", value, UNTIL_50));
  if (underLock) commit(txn, 30, lockOnly("k"));
  return txn;
}

function collect(txn: TxnMust, safePoint: bigint, maxBytes = 1 << 20): void {
  txn.engine.gcSafePoint = safePoint;
  const request = { from: EMPTY_BYTES, upper: EMPTY_BYTES, safePoint, maxKeys: 10, maxBytes };
  txn.engine.apply(gcSlice(txn.context(), request).deletes);
}

test("the stored records: another type and the expiry, then those of a Put", () => {
  const shortValue = utf8("v");
  const write = newWrite({ type: WRITE_TYPE.put, startTs: 5n, shortValue });
  const lock = newLock({
    type: LOCK_TYPE.put,
    primary: utf8("p"),
    startTs: 5n,
    ttl: 9n,
    shortValue,
  });
  const [writeRest, lockRest, expiring] = ["05760176", "02700509760176", "450000000000000032"];
  assert.is(toHex(encodeWrite(write)), `50${writeRest}`);
  assert.is(toHex(encodeLock(lock)), `50${lockRest}`);
  assert.is(toHex(encodeWrite({ ...write, ...UNTIL_50 })), expiring + writeRest);
  assert.is(toHex(encodeLock({ ...lock, ...UNTIL_50 })), expiring + lockRest);
  const parsed = [parseWrite(fromHex(expiring + writeRest)), parseLock(fromHex(expiring + lockRest))];
  for (const { expiresTs, startTs, type } of parsed) assert.equal([type, startTs, expiresTs], [0x50, 5n, 50n]);
  assert.throws(() => parseWrite(fromHex("45000000")), /is cut/);
});

test("a read through a committed lock sees its value until the expiry, and then no older one", () => {
  const txn = new TxnMust();
  commit(txn, 10, put("k", "old"));
  txn.mustPrewrite([put("k", "new", UNTIL_50)], "k", 20);
  const through = { accessLocks: [20n] };
  assert.equal(txn.get("k", 50, through), { type: "value", value: undefined });
  assert.match(JSON.stringify(txn.get("k", 49, through)), /"value":\{/);
});

test("a rollback that falls on the commit keeps the expiry", () => {
  const txn = history();
  txn.mustCleanup("k", 21, 0);
  assert.ok(txn.mustHaveWrite("k", 21, "put").hasOverlappedRollback);
  txn.mustGet("k", 49, "new");
  txn.mustGetNone("k", 50);
});

test("a Lock that is written after the expiry does not hide the value from older reads", () => {
  const txn = history();
  txn.putRollback("k", 25);
  commit(txn, 60, lockOnly("k"));
  assert.is(txn.mustHaveWrite("k", 61, "lock").lastChange.ts, 21n);
  txn.mustGet("k", 49, "new");
  txn.mustGetNone("k", 70);
});

for (const underLock of [false, true]) {
  const where = underLock ? "below a Lock" : "as the newest record";

  test(`inserts and checks judge a value ${where} at the latest read of their transaction`, () => {
    for (const mutation of [insert("k", "v"), checkNotExists("k")]) {
      const error = history({ underLock }).mustPrewriteErr("alreadyExist", [mutation], "k", 49);
      assert.is(error.expiresTs, 50n);
      history({ underLock }).mustPrewrite([mutation], "k", 50);
    }
    const lazy = [insert("k", "v", { pessimisticAction: "doConstraintCheck" })];
    history({ underLock }).mustPrewriteErr("alreadyExist", lazy, "k", 40, { forUpdateTs: 49n });
    history({ underLock }).mustPrewrite(lazy, "k", 40, { forUpdateTs: 50n });
  });

  test(`an assertion about a value ${where} holds if it did at start_ts or for_update_ts`, () => {
    const cases = [
      [49, 0n, ["exist"]],
      [50, 0n, ["notExist"]],
      [40, 49n, ["exist"]],
      [40, 50n, ["exist", "notExist"]],
      [50, 60n, ["notExist"]],
    ] as const;
    for (const [startTs, forUpdateTs, holding] of cases) {
      for (const assertion of ["exist", "notExist"] as const) {
        const txn = history({ underLock });
        const mutations = [put("k", "v", { assertion })];
        const fields = { forUpdateTs, assertionLevel: "strict" } as const;
        if (holding.some((name) => name === assertion)) txn.mustPrewrite(mutations, "k", startTs, fields);
        else txn.mustPrewriteErr("assertionFailed", mutations, "k", startTs, fields);
      }
    }
  });

  test(`a pessimistic lock judges a value ${where} at its for_update_ts, also when it is taken again`, () => {
    const value = { returnValues: true };
    const absent = { keys: [{ key: encode("k"), shouldNotExist: true }] };
    for (const isHeld of [false, true]) {
      const fresh = (): TxnMust => {
        const txn = history({ underLock });
        if (isHeld) txn.mustAcquirePessimisticLock("k", "k", 40, 40);
        return txn;
      };
      const lock = (ts: number, fields: object) => fresh().mustAcquirePessimisticLock("k", "k", 40, ts, fields)[0];
      const found = lock(49, value);
      assert.equal(found?.type === "value" && [found.value?.length, found.expiresTs], [3, 50n]);
      assert.equal(lock(50, value), { type: "value", value: undefined });
      assert.equal(lock(49, { checkExistence: true }), { type: "existence", exists: true });
      assert.equal(lock(50, { checkExistence: true }), { type: "existence", exists: false });
      fresh().mustAcquirePessimisticLockErr("alreadyExist", "k", "k", 40, 49, absent);
      assert.equal(lock(50, absent), { type: "empty" });
    }
    const txn = history({ underLock });
    txn.mustAcquirePessimisticLock("k", "k", 40, 50, { lockOnlyIfExists: true, ...value });
    txn.mustUnlocked("k");
  });
}

test("a pipelined transaction flushes an expiry, replaces it, and reads an expired value as deleted", () => {
  const txn = new TxnMust();
  const own = (): number[] =>
    flushedPairs(txn.context(), [encode("k")], 60n).map((pair) => ("value" in pair ? pair.value.length : -1));
  txn.must<"flush">(flushRequest([put("k", "v", UNTIL_50)], "k", 60, 1));
  assert.equal(own(), [0]);
  txn.must<"flush">(flushRequest([insert("k", "v", { expiresTs: 90n })], "k", 60, 2));
  assert.equal(own(), [1]);
  txn.mustResolveLock(60, 70);
  txn.mustGet("k", 89, "v");
  txn.mustGetNone("k", 90);
});

test("a flashback brings values back with their expiry, and none that has expired", () => {
  const txn = new TxnMust();
  const until = { expiresTs: 200n };
  commit(txn, 10, put("a", "old", until), put("b", LONG, until), put("c", LONG, UNTIL_50), put("d", "old"));
  commit(txn, 30, put("a", "new"), put("b", "new"), put("c", "new"), put("d", "new", UNTIL_50));
  for (const step of ["rollbackLocks", "lock", "write", "commit"] as const) {
    const range = { startKey: encode(""), endKey: EMPTY_BYTES, version: 20n, startTs: 100n };
    txn.must<"flashback">({ kind: "flashback", step, commitTs: 110n, ...range });
  }
  txn.mustGet("a", 199, "old");
  txn.mustGet("b", 199, LONG);
  txn.mustHaveWrite("c", 110, "delete");
  for (const key of "abc") txn.mustGetNone(key, 200);
  txn.mustGet("d", 200, "old");
});

test("GC collects a value and its long part once the safe point has reached the expiry", () => {
  const txn = history({ underLock: true, value: LONG });
  collect(txn, 49n);
  txn.mustGet("k", 49, LONG);
  collect(txn, 50n);
  assert.equal([txn.engine.entries("write"), txn.engine.entries("default")], [[], []]);
});

test("GC deletes an expired value after the older ones, however small its slices are", () => {
  const txn = history();
  for (let slices = 0; txn.engine.entries("write").length > 0; slices++) {
    assert.ok(slices < 5, "GC comes to its end");
    collect(txn, 50n, 1);
    txn.mustGetNone("k", 50);
  }
});

test("a bulk load does not find a duplicate in a value that had expired", () => {
  const duplicatesAt = (startTs: number): number => {
    const txn = history();
    commit(txn, startTs, put("k", "loaded"));
    const request = { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES, minCommitTs: 40n, keyOnly: true };
    return findDuplicates(txn.context().snapshot, request).duplicates.length;
  };
  assert.equal([duplicatesAt(48), duplicatesAt(49)], [2, 0]);
});

test.run();
