/** Which commit gives way when its Prewrite meets a lock: two that wait for each other never end. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Backoffer } from "../../../../src/client/region/backoff.js";
import type { CommitMutation } from "../../../../src/client/txn/commit/plan.js";
import { type CommitInput, PrewritePhase } from "../../../../src/client/txn/commit/prewrite.js";
import type { TxnClientContext } from "../../../../src/client/txn/context.js";
import { WriteConflictError } from "../../../../src/client/txn/errors.js";
import type { LockResolver } from "../../../../src/client/txn/lock/resolver.js";
import { kvrpcpb } from "../../../../src/format/pb/index.js";

const KEY = Uint8Array.of(1);
const [OLDER, OWN, YOUNGER] = [10, 20, 30];
const WAIT_MS = 250;
const LOCK_LIFE_MS = 5000;
const { PessimisticLock, Put } = kvrpcpb.Op;

/** Prewrites a key that another transaction has locked; returns how that ends, and when. */
async function meet(lockVersion: number, lockType: kvrpcpb.Op, isPessimistic = false): Promise<string> {
  let nowMs = 0;
  const send = async (): Promise<kvrpcpb.PrewriteResponse> => {
    const locked = { key: KEY, primaryLock: KEY, lockVersion, lockType };
    const errors = nowMs < LOCK_LIFE_MS ? [{ locked }] : [];
    return kvrpcpb.PrewriteResponse.decode(kvrpcpb.PrewriteResponse.encode({ errors }).finish());
  };
  const context = {
    gcHold: { check: () => {} },
    options: { concurrencyMax: 1, managedTtlMs: 20_000 },
    parts: {
      locator: { locate: async () => ({}) },
      mode: { fromWire: (key: Uint8Array) => key },
      rpc: {},
      sender: { send },
    },
  } as unknown as TxnClientContext;
  const input: CommitInput = {
    startTs: BigInt(OWN),
    mutations: [{ op: Put, key: KEY, value: KEY } as CommitMutation],
    primary: KEY,
    isPessimistic,
    forUpdateTs: isPessimistic ? BigInt(OWN) : 0n,
    sizeBytes: 2,
    elapsedMs: () => nowMs,
    assertions: "off",
    modes: { onePc: false, async: false },
  };
  const resolver = { forWrite: async () => WAIT_MS } as unknown as LockResolver;
  const wait = async (): Promise<void> => {
    nowMs += WAIT_MS;
  };
  const op = { wait, check: () => {}, fork: () => op, spentMs: 0 } as unknown as Backoffer;
  try {
    await new PrewritePhase(input, context, resolver).run([], op);
    return `locks at ${nowMs}`;
  } catch (error) {
    if (!(error instanceof WriteConflictError)) throw error;
    return `gives way at ${nowMs}`;
  }
}

test("of two optimistic commits the older gives way at once, and the younger waits", async () => {
  assert.is(await meet(YOUNGER, Put), "gives way at 0");
  assert.is(await meet(OLDER, Put), `locks at ${LOCK_LIFE_MS}`);
});

test("an optimistic commit gives way to a pessimistic lock at once, whatever its age", async () => {
  for (const other of [OLDER, YOUNGER]) assert.is(await meet(other, PessimisticLock), "gives way at 0");
});

test("a commit with locks of its own gives way to any other, which stores show as expired", async () => {
  for (const type of [Put, PessimisticLock]) assert.is(await meet(OLDER, type, true), "gives way at 0");
});

test.run();
