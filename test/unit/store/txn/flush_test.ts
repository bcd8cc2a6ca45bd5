/** Rows of Flush (src/store/txn/rules.md#flush), and what other commands do with flushed locks. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { U64_MAX, utf8, utf8Decode } from "../../../../src/base/index.js";
import { keyToRaw, LOCK_TYPE } from "../../../../src/format/codec/index.js";
import { flushedPairs, Statistics } from "../../../../src/store/mvcc/index.js";
import type { FlushRequest, Mutation } from "../../../../src/store/txn/index.js";
import { TxnMust } from "../../../support/txn/must.js";
import { checkNotExists, del, encode, flushRequest, insert, put } from "../../../support/txn/requests.js";

const LONG = "x".repeat(300);

/** Flushes with primary "p"; no key is locked by others. */
function flush(
  txn: TxnMust,
  generation: number,
  mutations: readonly Mutation[],
  fields: Partial<FlushRequest> = {},
): void {
  const request = flushRequest(mutations, "p", 10, generation, fields);
  assert.equal(txn.must<"flush">(request).locks, []);
}

/** What the transaction of start_ts 10 reads of its own writes. */
function flushed(txn: TxnMust, ...keys: string[]): string[] {
  const source = { snapshot: txn.engine.snapshot(), statistics: new Statistics() };
  return flushedPairs(source, keys.map(encode), 10n).map((pair) => {
    if ("error" in pair) return `${utf8Decode(keyToRaw(pair.key))}: ${pair.error.kind}`;
    return `${utf8Decode(keyToRaw(pair.key))}=${utf8Decode(pair.value)}`;
  });
}

test("no lock: a lock with the generation, which readers may push", () => {
  const txn = new TxnMust();
  flush(txn, 3, [put("k", "v")], { lockTtlMs: 50n });
  const { generation, minCommitTs, primary, shortValue, ttl, txnSize, type } = txn.mustLocked("k", 10);
  assert.equal(
    { generation, minCommitTs, ttl, type },
    {
      ...{ generation: 3n, minCommitTs: 11n, ttl: 50n },
      type: LOCK_TYPE.put,
    },
  );
  assert.is(txnSize, U64_MAX, "its locks are resolved region by region");
  assert.equal([primary, shortValue], [utf8("p"), utf8("v")]);
  txn.mustCommit("k", 10, 20);
  txn.mustGet("k", 20, "v");
});

test("generation 0 is refused", () => {
  const error = new TxnMust().mustErr("invalidRequest", flushRequest([put("k", "v")], "p", 10, 0));
  assert.match(error.message, "generation should be greater than 0");
});

test("my lock of a lower generation: replaced, with TTL and min_commit_ts that never fall", () => {
  const txn = new TxnMust();
  flush(txn, 1, [put("p", "old")], { lockTtlMs: 20n });
  assert.is(txn.mustHeartBeat("p", 10, 90, 30), 90n);
  flush(txn, 2, [put("p", "new")], { lockTtlMs: 20n });
  const { generation, minCommitTs, ttl } = txn.mustLocked("p", 10);
  assert.equal([generation, minCommitTs, ttl], [2n, 30n, 90n]);
  txn.mustCommit("p", 10, 40);
  txn.mustGet("p", 40, "new");
});

test("my lock of the same or a higher generation: the mutation is passed over", () => {
  const txn = new TxnMust();
  flush(txn, 2, [put("k", "v2")]);
  for (const generation of [1, 2]) flush(txn, generation, [put("k", "late"), put("l", "v")]);
  assert.equal(flushed(txn, "k", "l"), ["k=v2", "l=v"]);
});

test("a long value that is replaced leaves nothing behind", () => {
  for (const next of [put("k", "short"), del("k"), put("k", `${LONG}2`)]) {
    const txn = new TxnMust();
    flush(txn, 1, [put("k", LONG)]);
    flush(txn, 2, [next]);
    txn.mustRollback("k", 10);
    assert.not.match(txn.dump(), "default ", "the default CF is empty");
  }
});

test("another's lock: reported, and the other keys are written", () => {
  const txn = new TxnMust();
  txn.mustPrewrite([put("b", "v")], "b", 5);
  const request = flushRequest([put("a", "v"), put("b", "v"), put("c", "v")], "p", 10, 1);
  const { locks } = txn.must<"flush">(request);
  assert.equal(
    locks.map(({ key, lock }) => [utf8Decode(key), lock.startTs]),
    [["b", 5n]],
  );
  txn.mustRollback("b", 5);
  assert.equal(txn.must<"flush">(request).locks, []);
  assert.equal(flushed(txn, "a", "b", "c"), ["a=v", "b=v", "c=v"]);
});

test("my pessimistic lock: LockTypeNotMatch", () => {
  const txn = new TxnMust();
  txn.mustAcquirePessimisticLock("k", "k", 10, 10);
  txn.mustErr("lockTypeNotMatch", flushRequest([put("k", "v")], "p", 10, 1));
});

test("newer versions and my rollback: WriteConflict; rollbacks of flushed locks are protected", () => {
  const txn = new TxnMust();
  txn.mustPrewrite([put("k", "v")], "k", 20);
  txn.mustCommit("k", 20, 30);
  const request = flushRequest([put("k", "v")], "p", 10, 1);
  assert.is(txn.mustErr("writeConflict", request).reason, "optimistic");
  flush(txn, 1, [put("s", "v")]);
  txn.mustResolveLock(10, 0);
  txn.mustUnlocked("s");
  txn.mustHaveRollback("s", 10, true);
  const late = flushRequest([put("s", "v")], "p", 10, 2);
  assert.is(txn.mustErr("writeConflict", late).reason, "selfRolledBack");
});

test("a rollback of another transaction does not stop a key that is flushed again", () => {
  const txn = new TxnMust();
  flush(txn, 1, [put("k", "v1")]);
  txn.mustCleanup("k", 20, 0);
  flush(txn, 2, [put("k", "v2")]);
  assert.equal(flushed(txn, "k"), ["k=v2"]);
});

test("a late flush after the commit is a success and writes nothing", () => {
  const txn = new TxnMust();
  flush(txn, 1, [put("k", "v")]);
  txn.mustCommit("k", 10, 20);
  const before = txn.dump();
  flush(txn, 1, [put("a", "v"), put("k", "v")]);
  txn.mustPrewrite([put("k", "w")], "k", 30);
  const locked = txn.dump();
  flush(txn, 1, [put("k", "v")]);
  assert.is(txn.dump(), locked);
  assert.not.match(before, "lock ");
});

test("insert: AlreadyExist if the transaction or an older one wrote a value", () => {
  const txn = new TxnMust();
  txn.mustPrewrite([put("old", "v"), put("gone", "v")], "old", 1);
  txn.mustCommit(["old", "gone"], 1, 2);
  const inserting = (key: string, generation: number) => flushRequest([insert(key, "v")], "p", 10, generation);
  txn.mustErr("alreadyExist", inserting("old", 1));
  txn.mustErr("alreadyExist", flushRequest([checkNotExists("old")], "p", 10, 1));
  flush(txn, 1, [put("mine", "v"), del("gone")]);
  txn.mustErr("alreadyExist", inserting("mine", 2));
  assert.equal(txn.must<"flush">(inserting("gone", 2)).locks, [], "the transaction deleted it");
  txn.mustCommit("gone", 10, 20);
  txn.mustGet("gone", 20, "v");
});

test("only the first flush of a key checks its assertion; other errors come first", () => {
  const txn = new TxnMust();
  const strict = { assertionLevel: "strict" } as const;
  flush(txn, 1, [put("k", "v", { assertion: "notExist" })], strict);
  flush(txn, 2, [put("k", "w", { assertion: "exist" })], strict);
  const wrong = put("l", "v", { assertion: "exist" });
  txn.mustErr("assertionFailed", flushRequest([put("m", "v"), wrong], "p", 10, 1, strict));
  txn.mustUnlocked("m");
  txn.mustPrewrite([put("n", "v")], "n", 20);
  txn.mustCommit("n", 20, 30);
  txn.mustErr("writeConflict", flushRequest([wrong, put("n", "v")], "p", 10, 1, strict));
});

test("checkNotExists of a key that is flushed writes nothing", () => {
  const txn = new TxnMust();
  flush(txn, 1, [del("k")]);
  const before = txn.dump();
  flush(txn, 2, [checkNotExists("k")]);
  assert.is(txn.dump(), before);
});

test("its own writes: values, long ones too, and deletions as empty values; nothing of others", () => {
  const txn = new TxnMust();
  txn.mustPrewrite([put("committed", "v")], "committed", 1);
  txn.mustCommit("committed", 1, 2);
  txn.mustPrewrite([put("other", "v")], "other", 5);
  flush(txn, 1, [put("a", "v"), del("b"), put("c", LONG), put("e", "")]);
  const keys = ["a", "b", "c", "committed", "d", "e", "other"];
  assert.equal(flushed(txn, ...keys), ["a=v", "b=", `c=${LONG}`, "e="]);
});

test("CheckTxnStatus: the primary is pushed while it lives, and rolled back when its TTL is over", () => {
  const txn = new TxnMust();
  const ms = (value: number): bigint => BigInt(value) << 18n;
  const request = { ...flushRequest([put("p", "v")], "p", ms(10), 1), lockTtlMs: 5n };
  assert.equal(txn.must<"flush">(request).locks, []);
  const alive = txn.mustCheckTxnStatus("p", ms(10), ms(12), ms(13));
  assert.equal([alive.type, alive.action], ["uncommitted", "minCommitTsPushed"]);
  assert.is(txn.mustLocked("p", ms(10)).minCommitTs, ms(13));
  assert.is(txn.mustCheckTxnStatus("p", ms(10), ms(12), ms(16)).type, "rolledBack");
  txn.mustErr("writeConflict", { ...request, generation: 2n });
});

test.run();
