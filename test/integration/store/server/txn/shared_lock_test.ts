/**
 * Shared pessimistic locks over gRPC, unary and in a batch: two transactions hold a key, a writer waits
 * for both, and a deadlock with either is reported.
 * @variants REQUEST_BATCH=on,off
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import { composeTs } from "../../../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../../../src/format/pb/index.js";
import { STORAGE_DEFAULTS } from "../../../../../src/store/storage/index.js";
import { eventually } from "../../../../support/eventually.js";
import { BatchClient, startServed, unary } from "../../../../support/store/tikv_server.js";

const { Op } = kvrpcpb;
/** The commits end the wait of the writer, not its time. */
const WAIT_MS = 20_000;
const [ONE, TWO, WRITER] = [1n, 2n, 3n].map((at) => composeTs(at, 0n)) as [bigint, bigint, bigint];

test("two transactions share a key; a writer gets it when both have committed", async () => {
  const txn = { ...STORAGE_DEFAULTS.txn, waitForLockTimeoutMs: WAIT_MS };
  const served = await startServed({ storage: { txn } });
  const client = served.connect();
  const batch = new BatchClient(client);
  const { context } = served;
  const key = utf8("k");
  const request = (op: number, startTs: bigint, waitTimeout: number) => ({
    ...{ context, mutations: [{ op, key }], primaryLock: utf8(`p${startTs}`), waitTimeout },
    ...{ startVersion: fromBigInt(startTs), forUpdateTs: fromBigInt(startTs), lockTtl: 20_000 },
  });
  const first = await unary(client, "KvPessimisticLock", request(Op.SharedPessimisticLock, ONE, -1));
  const [second] = await batch.call({
    PessimisticLock: request(Op.SharedPessimisticLock, TWO, -1),
  });
  assert.equal([first.errors, second?.PessimisticLock?.errors], [[], []]);
  const scan = { context, maxVersion: fromBigInt(ONE), limit: 10 };
  const { locks } = await unary(client, "KvScanLock", scan);
  assert.is(locks[0]?.lockType, Op.SharedLock);
  const shown = (locks[0]?.sharedLockInfos ?? []).map((lock) => toBigInt(lock.lockVersion));
  assert.equal(shown, [ONE], "up to the version that was asked for");

  const waiting = unary(client, "KvPessimisticLock", request(Op.PessimisticLock, WRITER, WAIT_MS));
  const prewrite = (startTs: bigint) => ({
    ...{ ...request(Op.SharedLock, startTs, 0), pessimisticActions: [1] },
  });
  assert.equal((await unary(client, "KvPrewrite", prewrite(ONE))).errors, []);
  const [answer] = await batch.call({ Prewrite: prewrite(TWO) });
  assert.equal(answer?.Prewrite?.errors, []);
  for (const startTs of [ONE, TWO]) {
    const commit = { startVersion: fromBigInt(startTs), commitVersion: fromBigInt(WRITER - 1n) };
    const { error } = await unary(client, "KvCommit", { context, keys: [key], ...commit });
    assert.is(error, null);
  }
  const woken = await waiting;
  const isRetry = woken.errors[0]?.conflict?.reason === kvrpcpb.WriteConflict.Reason.PessimisticRetry;
  assert.ok(isRetry || woken.errors.length === 0, JSON.stringify(woken.errors));
  const again = await unary(client, "KvPessimisticLock", request(Op.PessimisticLock, WRITER, -1));
  assert.equal(again.errors, []);
  await served.stop();
});

/** ONE and TWO share "k". The writer holds "w". */
async function withHolders(use: (calls: Awaited<ReturnType<typeof lockCalls>>) => Promise<void>) {
  const calls = await lockCalls();
  try {
    for (const ts of [ONE, TWO]) await calls.lock(ts, "k", Op.SharedPessimisticLock);
    await calls.lock(WRITER, "w");
    await use(calls);
  } finally {
    await calls.stop();
  }
}

async function lockCalls() {
  const txn = { ...STORAGE_DEFAULTS.txn, waitForLockTimeoutMs: WAIT_MS };
  const served = await startServed({ storage: { txn } });
  const client = served.connect();
  const { context } = served;
  const of = (ts: bigint) => ({
    context,
    startVersion: fromBigInt(ts),
    forUpdateTs: fromBigInt(ts),
  });
  return {
    stop: () => served.stop(),
    /** Resolves with the transaction that it has a deadlock with, if any. */
    lock: async (ts: bigint, key: string, op: number = Op.PessimisticLock) => {
      const { errors } = await unary(client, "KvPessimisticLock", {
        ...{ ...of(ts), mutations: [{ op, key: utf8(key) }], primaryLock: utf8(`p${ts}`) },
        ...{ waitTimeout: WAIT_MS, lockTtl: WAIT_MS },
      });
      return errors[0]?.deadlock ? toBigInt(errors[0].deadlock.lockTs) : undefined;
    },
    unlock: (ts: bigint, key: string) => unary(client, "KVPessimisticRollback", { ...of(ts), keys: [utf8(key)] }),
    waits: (ts: bigint) =>
      eventually(`${ts} waits`, async () => {
        const { entries } = await unary(client, "GetLockWaitInfo", {});
        return entries.some((entry) => toBigInt(entry.txn) === ts);
      }),
  };
}

test("the second holder closes a cycle, but no longer when it has left", () =>
  withHolders(async ({ lock, unlock, waits }) => {
    const writing = lock(WRITER, "k");
    await waits(WRITER);
    assert.is(await lock(TWO, "w"), WRITER);
    await unlock(TWO, "k");
    const waiting = lock(TWO, "w");
    await Promise.race([waiting, waits(TWO)]);
    assert.is(await lock(ONE, "w"), WRITER);
    await Promise.all([unlock(ONE, "k"), unlock(WRITER, "w")]);
    assert.equal(await Promise.all([writing, waiting]), [undefined, undefined]);
  }));

test("the writer closes a cycle through the second holder, and leaves no edge to the first", () =>
  withHolders(async ({ lock, unlock, waits }) => {
    const second = lock(TWO, "w");
    await waits(TWO);
    assert.is(await lock(WRITER, "k"), TWO);
    const first = lock(ONE, "w");
    await Promise.race([first, waits(ONE)]);
    // Time stands still here, so each release wakes one request.
    await unlock(WRITER, "w");
    await lock(WRITER, "w");
    await unlock(WRITER, "w");
    assert.equal(await Promise.all([first, second]), [undefined, undefined]);
  }));

test("two holders that both want the key alone have a deadlock", () =>
  withHolders(async ({ lock, unlock, waits }) => {
    const first = lock(ONE, "k");
    await waits(ONE);
    assert.is(await lock(TWO, "k"), ONE);
    await Promise.all([unlock(ONE, "k"), unlock(TWO, "k")]);
    assert.is(await first, undefined);
  }));

test.run();
