/** What a commit sends, and what the outcomes of its direct calls add up to. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8, utf8Decode } from "../../../../src/base/index.js";
import { mapKey } from "../../../../src/client/arguments.js";
import { ExpiryOrigin } from "../../../../src/client/txn/commit/expiry_origin.js";
import {
  type CommitMutation,
  choosePrimary,
  fitsAsyncCommit,
  lockTtlMs,
  mayCommit,
  minCommitTsOf,
  toMutations,
} from "../../../../src/client/txn/commit/plan.js";
import { UnionStore } from "../../../../src/client/txn/union_store.js";
import { kvrpcpb } from "../../../../src/format/pb/index.js";
import { WRITE_DECLINED } from "../../../../src/rpc/link/index.js";

const b = utf8;

test("mutations are in key order, with what the store has to check", () => {
  const own = new UnionStore();
  own.put(b("e"), b("v"));
  own.insert(b("d"), b("v"), false);
  own.insert(b("c"), b("v"), true);
  own.delete(b("b"));
  own.lock(b("a"));
  own.insert(b("f"), b("v"), false);
  own.delete(b("f"));
  const mutations = toMutations(own.writes(), new Set([mapKey(b("c"))]));
  const text = mutations.map(
    ({ assertion, isLocked, key, op }) =>
      `${utf8Decode(key)} ${kvrpcpb.Op[op]} ${kvrpcpb.Assertion[assertion]}${isLocked ? " locked" : ""}`,
  );
  assert.equal(text, [
    "a Lock None",
    "b Del None",
    "c Put NotExist locked",
    "d Insert None",
    "e Put None",
    "f CheckNotExists None",
  ]);
  assert.equal(choosePrimary(mutations), b("b"));
});

test("the primary leaves a lock, unless no key does", () => {
  const own = new UnionStore();
  assert.is(choosePrimary(toMutations(own.writes(), new Set())), undefined);
  own.insert(b("a"), b("v"), false);
  own.delete(b("a"));
  assert.equal(choosePrimary(toMutations(own.writes(), new Set())), b("a"));
  own.lock(b("b"));
  assert.equal(choosePrimary(toMutations(own.writes(), new Set())), b("b"));
});

test("async commit is for few keys of few bytes", () => {
  const plan = (count: number, bytes: number): boolean => {
    const own = new UnionStore();
    for (let i = 0; i < count; i++) own.put(b(`${i}`.padStart(bytes, "k")), b("v"));
    return fitsAsyncCommit(toMutations(own.writes(), new Set()));
  };
  assert.is(plan(256, 16), true);
  assert.is(plan(257, 8), false);
  assert.is(plan(2, 2049), false);
});

test("no async commit while a key is only checked: all locks would stand without it", () => {
  const own = new UnionStore();
  own.put(b("a"), b("v"));
  assert.is(fitsAsyncCommit(toMutations(own.writes(), new Set())), true);
  own.insert(b("b"), b("v"), false);
  own.delete(b("b"));
  assert.is(fitsAsyncCommit(toMutations(own.writes(), new Set())), false);
});

test("locks of larger transactions live longer, counted from the beginning", () => {
  assert.is(lockTtlMs(100, 0, 20_000), 3000);
  assert.is(lockTtlMs(100, 4500.5, 20_000), 7501);
  assert.is(lockTtlMs(4 * MIB, 0, 20_000), 12_000);
  assert.is(lockTtlMs(100 * MIB, 0, 20_000), 20_000);
});

const written = (commitTs: bigint) => ({ kind: "written", commitTs }) as const;
const UNKNOWN = { kind: "unknown", why: "lost" } as const;

test("async locks allow no commit below their largest min_commit_ts", () => {
  assert.is(minCommitTsOf([written(5n), written(8n), UNKNOWN, written(6n), WRITE_DECLINED]), 8n);
  assert.is(minCommitTsOf([UNKNOWN]), 0n);
});

test("a commit is in doubt only if no direct call is known to have had no effect", () => {
  assert.ok(mayCommit([UNKNOWN]));
  assert.ok(mayCommit([written(5n), UNKNOWN]));
  const error = b("");
  for (const refusal of [WRITE_DECLINED, { kind: "locked", error }, { kind: "conflict", error }] as const)
    assert.not(mayCommit([written(5n), UNKNOWN, refusal]), refusal.kind);
});

test("prewrites of two phases decide nothing", () => {
  assert.not(mayCommit([]));
});

test("the time for a long check of reads is no reason to renew TTLs", async () => {
  let elapsedMs = 0;
  const mutation = { key: Uint8Array.of(1), expiry: { afterSeconds: 60 } } as CommitMutation;
  const origin = new ExpiryOrigin([mutation], 0, () => elapsedMs);
  await origin.begin(1n, async () => 1n);
  elapsedMs = 10_000;
  assert.ok(origin.needsRenewal);
  origin.allowForCheck(100_000);
  assert.not.ok(origin.needsRenewal);
});

test.run();
