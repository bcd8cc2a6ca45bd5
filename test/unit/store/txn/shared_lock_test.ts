/** Rows of shared locks (src/store/txn/rules.md#shared-locks). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LOCK_TYPE, type Lock } from "../../../../src/format/codec/index.js";
import { holdersOf } from "../../../../src/store/mvcc/index.js";
import type { AcquirePessimisticLockRequest } from "../../../../src/store/txn/index.js";
import { TxnMust } from "../../../support/txn/must.js";
import { acquireRequest, encode, lockOnly, put } from "../../../support/txn/requests.js";

function shared(
  startTs: number,
  forUpdateTs = startTs,
  fields: Partial<AcquirePessimisticLockRequest> = {},
): AcquirePessimisticLockRequest {
  const keys = [{ key: encode("k"), shouldNotExist: false, isShared: true }] as const;
  return { ...acquireRequest([], `p${startTs}`, startTs, forUpdateTs, fields), keys };
}

function share(txn: TxnMust, ...startTs: number[]): void {
  for (const ts of startTs) txn.must<"acquirePessimisticLock">(shared(ts));
}

/** Who holds the key: start_ts and the first letter of the kind. */
function holders(txn: TxnMust): string[] {
  const lock = txn.lockOf("k");
  if (lock === undefined) return [];
  const shown = ({ startTs, type }: Lock): string => `${startTs}${String.fromCharCode(type)}`;
  return holdersOf(lock).map(shown).sort();
}

const prewrite = (startTs: number) =>
  [
    [{ ...lockOnly("k", { pessimisticAction: "doPessimisticCheck" }), op: "sharedLock" }],
    `p${startTs}`,
    startTs,
    { forUpdateTs: BigInt(startTs) },
  ] as const;

test("several transactions hold a key; writers meet all of them", () => {
  const txn = new TxnMust();
  share(txn, 10, 20, 10);
  assert.equal(holders(txn), ["10S", "20S"]);
  const { lock } = txn.mustErr("keyIsLocked", acquireRequest(["k"], "k", 30, 30));
  assert.is(lock.lock.type, LOCK_TYPE.shared);
  txn.mustPrewriteLocked([10], [put("k", "v")], "k", 30);
  txn.mustGetNone("k", 40);
});

test("an exclusive lock keeps shared ones away, even of its own transaction", () => {
  const txn = new TxnMust();
  txn.mustAcquirePessimisticLock("k", "k", 10, 10);
  txn.mustErr("keyIsLocked", shared(20));
  txn.mustErr("keyIsLocked", shared(10));
});

test("once a writer waits, nobody else is admitted; those inside may lock again", () => {
  const txn = new TxnMust();
  share(txn, 10);
  txn.mustWaitForLock(10, "k", "k", 30, 30);
  txn.mustErr("keyIsLocked", shared(20));
  txn.must<"acquirePessimisticLock">(shared(10, 15));
  assert.is(txn.lockOf("k")?.isShrinkOnly, true);
  txn.mustPessimisticRollback("k", 10, 15);
  txn.mustAcquirePessimisticLock("k", "k", 30, 30);
});

test("committed one by one: each leaves a record that changes nothing, the last frees the key", () => {
  const txn = new TxnMust();
  share(txn, 10, 20);
  txn.mustPrewrite(...prewrite(10));
  txn.mustPrewrite(...prewrite(10));
  assert.equal(holders(txn), ["10L", "20S"]);
  txn.mustCommit("k", 10, 25);
  txn.mustWritten("k", 10, 25, "lock");
  assert.equal(holders(txn), ["20S"]);
  txn.mustPrewrite(...prewrite(20));
  txn.mustCommit("k", 20, 26);
  txn.mustUnlocked("k");
});

test("a shared lock that is not there is not prewritten; nor is a write where one is held", () => {
  const txn = new TxnMust();
  txn.mustPrewriteErr("pessimisticLockNotFound", ...prewrite(10));
  share(txn, 20);
  txn.mustPrewriteErr("pessimisticLockNotFound", ...prewrite(10));
  const write = [put("k", "v", { pessimisticAction: "doPessimisticCheck" })];
  txn.mustPrewriteErr("invalidRequest", write, "p20", 20, { forUpdateTs: 20n });
  const [mutations, primary, startTs, fields] = prewrite(20);
  txn.mustPrewriteErr("invalidRequest", mutations, primary, startTs, { ...fields, tryOnePc: true });
  txn.mustErr("invalidRequest", shared(30, 30, { allowLockWithConflict: true }));
});

test("rolled back one by one, by keys and in the whole region", () => {
  const txn = new TxnMust();
  share(txn, 10, 20, 30, 40);
  txn.mustRollback("k", 10);
  txn.mustHaveRollback("k", 10, false);
  txn.mustCleanup("k", 20, 0);
  txn.mustPessimisticRollback([], 30, 30);
  assert.equal(holders(txn), ["40S"]);
  txn.mustResolveLock(40, 0);
  txn.mustUnlocked("k");
});

test("ResolveLock ends all holders that it knows, and leaves the others", () => {
  const txn = new TxnMust();
  share(txn, 10, 20, 30);
  txn.mustPrewrite(...prewrite(10));
  const txns = new Map([
    [10n, 50n],
    [20n, 0n],
  ]);
  txn.must<"resolveLock">({ kind: "resolveLock", txns, keys: [] });
  assert.equal(holders(txn), ["30S"]);
  txn.mustWritten("k", 10, 50, "lock");
  txn.mustHaveRollback("k", 20, false);
});

test("a shared key is no transaction's primary", () => {
  const txn = new TxnMust();
  share(txn, 10);
  txn.mustCheckTxnStatusErr("primaryMismatch", "k", 10, 0, 0);
});

test("a key that others share tells what has become of the transaction whose primary it was", () => {
  const txn = new TxnMust();
  txn.mustPrewrite([put("k", "v")], "k", 5);
  txn.mustCommit(["k"], 5, 6);
  share(txn, 10);
  assert.equal(txn.mustCheckTxnStatus("k", 5, 0, 0), {
    type: "committed",
    commitTs: 6n,
    action: "noAction",
  });
  assert.is(txn.mustCheckTxnStatus("k", 7, 0, 0, { rollbackIfNotExist: true }).type, "rolledBack");
  assert.equal(holders(txn), ["10S"]);
});

test.run();
