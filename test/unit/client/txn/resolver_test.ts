/** An answer of a primary is applied only to the locks for which it holds. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import type { Backoffer } from "../../../../src/client/region/backoff.js";
import type { TxnClientContext } from "../../../../src/client/txn/context.js";
import { LockResolver } from "../../../../src/client/txn/lock/resolver.js";
import { lockView } from "../../../../src/client/txn/lock/view.js";
import { kvrpcpb } from "../../../../src/format/pb/index.js";

const { Action, CheckTxnStatusResponse, LockInfo, Op } = kvrpcpb;
const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();
const lockOf = (key: string, primary: string, lockType: kvrpcpb.Op) =>
  lockView(new LockInfo({ key: utf8(key), primaryLock: utf8(primary), lockVersion: 1, lockTtl: 1000, lockType }));

for (const [name, kept] of [
  ["a prewritten lock", lockOf("kept", "lost", Op.Put)],
  ["a lock with another primary", lockOf("kept", "present", Op.PessimisticLock)],
] as const)
  test(`a void pessimistic lock says nothing about ${name}`, async () => {
    const removed: string[] = [];
    const sendTo = async (primary: Uint8Array, _: string, body: kvrpcpb.ICheckTxnStatusRequest) => {
      const isVoid = text(primary) === "lost" && body.resolvingPessimisticLock;
      return new CheckTxnStatusResponse(isVoid ? { action: Action.LockNotExistDoNothing } : { lockTtl: 1000 });
    };
    const context = {
      options: { statusCacheMax: 8 },
      parts: { sender: { sendTo } },
      timestamp: async () => 2n,
      sendKeys: async (keys: Uint8Array[]) => removed.push(...keys.map(text)),
    } as unknown as TxnClientContext;
    const locks = [lockOf("void", "lost", Op.PessimisticLock), kept];
    const live = await new LockResolver(context).liveAmong(locks, {} as Backoffer);
    assert.equal([removed, [...live.keys()]], [["void"], [1n]]);
  });

test.run();
