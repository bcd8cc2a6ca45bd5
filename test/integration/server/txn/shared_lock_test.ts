/**
 * Shared pessimistic locks over gRPC, unary and in a batch: two transactions hold a key, a writer waits
 * for both.
 * @variants REQUEST_BATCH=on,off
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import { composeTs } from "../../../../src/codec/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../../src/pb/index.js";
import { STORAGE_DEFAULTS } from "../../../../src/storage/index.js";
import { BatchClient, startServed, unary } from "../../../support/store/tikv_server.js";

const { Op } = kvrpcpb;
/** The commits end the wait of the writer, not its time. */
const WAIT_MS = 20_000;
const [ONE, TWO, WRITER] = [1n, 2n, 3n].map((at) => composeTs(1000n + at, 0n)) as [
  bigint,
  bigint,
  bigint,
];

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
  const first = await unary(
    client,
    "KvPessimisticLock",
    request(Op.SharedPessimisticLock, ONE, -1),
  );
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
  const isRetry =
    woken.errors[0]?.conflict?.reason === kvrpcpb.WriteConflict.Reason.PessimisticRetry;
  assert.ok(isRetry || woken.errors.length === 0, JSON.stringify(woken.errors));
  const again = await unary(client, "KvPessimisticLock", request(Op.PessimisticLock, WRITER, -1));
  assert.equal(again.errors, []);
  await served.stop();
});

test.run();
