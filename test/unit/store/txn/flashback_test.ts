/** The steps of a flashback (src/store/txn/rules.md#flashback) on a region in memory. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, utf8 } from "../../../../src/base/index.js";
import { keyFromRaw, LOCK_TYPE, WRITE_TYPE } from "../../../../src/format/codec/index.js";
import type { FlashbackRequest } from "../../../../src/store/txn/index.js";
import { TxnMust } from "../../../support/txn/must.js";
import { del, encode, put } from "../../../support/txn/requests.js";

const LONG = "x".repeat(300);

function step(name: FlashbackRequest["step"], fields: Partial<FlashbackRequest> = {}): FlashbackRequest {
  return {
    ...{ kind: "flashback", step: name, version: 20n, startTs: 100n },
    ...{ startKey: keyFromRaw(EMPTY_BYTES), endKey: EMPTY_BYTES },
    commitTs: name === "write" || name === "commit" ? 110n : 0n,
    ...fields,
  };
}

function run(txn: TxnMust, ...names: FlashbackRequest["step"][]): void {
  for (const name of names) assert.is(txn.must<"flashback">(step(name)), undefined, name);
}

/** Writes and commits in one go. */
function commit(txn: TxnMust, startTs: number, ...mutations: ReturnType<typeof put>[]): void {
  txn.mustPrewrite(mutations, "a", startTs);
  for (const { key } of mutations) {
    const keys = [key];
    txn.must<"commit">({
      ...{ kind: "commit", keys, startTs: BigInt(startTs) },
      commitTs: BigInt(startTs + 1),
    });
  }
}

function history(): TxnMust {
  const txn = new TxnMust();
  commit(txn, 10, put("a", "old"), put("b", LONG), put("c", "same"), put("e", "old"));
  commit(txn, 30, put("a", "new"), put("b", "new"), put("d", "new"), del("e"));
  return txn;
}

test("all keys have their old values again, and reads before the flashback stay as they were", () => {
  const txn = history();
  run(txn, "rollbackLocks", "lock", "write", "commit");
  txn.mustGet("a", 120, "old");
  txn.mustGet("b", 120, LONG);
  txn.mustGet("c", 120, "same");
  txn.mustGetNone("d", 120);
  txn.mustGet("e", 120, "old");
  txn.mustGet("a", 90, "new");
  txn.mustGetNone("e", 90);
  txn.mustNotHaveWrite("c", 110);
});

test("rollbackLocks: the locks of all transactions go, with records of their end", () => {
  const txn = history();
  txn.mustPrewrite([put("a", "v"), put("f", LONG)], "a", 50);
  txn.mustAcquirePessimisticLock("g", "g", 60, 60);
  run(txn, "rollbackLocks");
  for (const key of ["a", "f", "g"]) txn.mustUnlocked(key);
  txn.mustHaveRollback("a", 50, true);
  txn.mustHaveRollback("f", 50, false);
  txn.mustPrewriteErr("writeConflict", [put("a", "v")], "a", 50);
});

test("lock: the first changed key, with its old value; repeated, it changes nothing", () => {
  const txn = history();
  run(txn, "lock");
  const lock = txn.mustLocked("a", 100);
  assert.is(lock.type, LOCK_TYPE.put);
  txn.mustUnlocked("b");
  const before = txn.dump();
  run(txn, "rollbackLocks", "lock");
  assert.is(txn.dump(), before);
});

test("commit: without the lock it is not prepared; a repeated flashback succeeds", () => {
  const txn = history();
  assert.is(txn.must<"flashback">(step("commit")), "notPrepared");
  run(txn, "lock", "write", "commit");
  const before = txn.dump();
  run(txn, "write", "commit");
  assert.is(txn.dump(), before);
  const late = { commitTs: 100n };
  txn.mustErr("invalidTxnTso", step("commit", late));
  txn.mustErr("invalidTxnTso", step("write", late));
});

test("a region without changes has nothing to do", () => {
  const txn = new TxnMust();
  commit(txn, 10, put("a", "old"));
  const before = txn.dump();
  run(txn, "rollbackLocks", "lock", "write", "commit");
  assert.is(txn.dump(), before);
});

test("only keys of the range go back", () => {
  const txn = history();
  const range = { startKey: encode("b"), endKey: encode("d") };
  for (const name of ["rollbackLocks", "lock", "write", "commit"] as const) {
    txn.must<"flashback">(step(name, range));
  }
  txn.mustGet("a", 120, "new");
  txn.mustGet("b", 120, LONG);
  txn.mustGet("d", 120, "new");
});

test("a region with many keys, locks and rollbacks is done in batches", () => {
  const txn = new TxnMust();
  const keys = Array.from({ length: 3000 }, (_, i) => `k${String(i).padStart(5, "0")}`);
  const old = { type: WRITE_TYPE.put, startTs: 14n, shortValue: utf8("unchanged") };
  for (const key of keys) txn.putWrite(key, 15n, old);
  run(txn, "lock");
  const last = keys.at(-1) as string;
  commit(txn, 30, put(last, "new"));
  for (let i = 0; i < 1500; i++) txn.putRollback(last, 40 + i);
  run(txn, "rollbackLocks", "lock", "write", "commit");
  txn.mustGet(last, 5000, "unchanged");
});

test.run();
