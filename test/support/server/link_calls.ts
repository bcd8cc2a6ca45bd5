/** A stranger's end of the link, and a request for each of its routes. */

import type { Client, ClientDuplexStream, StatusObject } from "@grpc/grpc-js";
import { EMPTY_BYTES, type Prng, utf8 } from "../../../src/base/index.js";
import { fromBigInt, kvrpcpb } from "../../../src/format/pb/index.js";
import * as link from "../../../src/rpc/link/index.js";
import { plus } from "../client/additions.js";

export type DirectName = keyof typeof link.DIRECT;
export const DIRECT_NAMES = Object.keys(link.DIRECT) as DirectName[];

/** Returns a request that names two keys, or the range between them. An update names only the second. */
export function requestOf(
  name: DirectName,
  wireContext: kvrpcpb.IContext,
  [first, key]: readonly [Uint8Array, Uint8Array],
  startTs?: bigint,
): Uint8Array {
  const context = kvrpcpb.Context.encode(wireContext).finish();
  const value = utf8("1");
  const mutations = [first, key].map((it) => ({ key: it, value }));
  const whole = { context: wireContext, mutations, primaryLock: first, tryOnePc: true };
  const prewrite = kvrpcpb.PrewriteRequest.encode(whole).finish();
  const pairs = [{ prefix: key, suffix: EMPTY_BYTES, head: value, tail: value }];
  const id = startTs ?? 1n;
  const started = { context: wireContext, startVersion: fromBigInt(id) };
  const lock = (keys: Uint8Array[]) =>
    kvrpcpb.PessimisticLockRequest.encode({ ...started, ...lockOf(keys, id) }).finish();
  const part = (fields: kvrpcpb.IPrewriteRequest) => {
    const locks = kvrpcpb.PrewriteRequest.encode({ ...whole, tryOnePc: false, ...fields }).finish();
    return link.packPrewritePart({ startTs: id, prewrite: locks, takesTimestamp: true, mustNotWait: false });
  };
  return {
    read: () => link.packRead({ context, ts: undefined, keys: [first, key] }),
    scan: () =>
      link.packPage({
        context,
        startKey: first,
        endKey: key,
        limit: 9,
        keyOnly: false,
        needSum: false,
        reverse: false,
      }),
    write: () => link.packWrite(startTs, { prewrite, hasExpiries: true, isBlind: true, mustNotWait: false }),
    add: () =>
      link.packAddingWrite({
        write: link.packWrite(id, { prewrite, hasExpiries: true, isBlind: false, mustNotWait: false }),
        isChecked: false,
        additions: new Map([[1, [plus(1, { min: 0, ttlSeconds: 60 })]]]),
      }),
    countAdds: () => link.packRead({ context, ts: undefined, keys: [first, key] }),
    checkedWrite: () => checkedRequestOf(wireContext, first, { keys: [key] }, startTs),
    check: () => {
      const items = [{ key: first, end: key }, { key }];
      return link.packCheck(context, { lockTs: id, readTs: id, commitTs: id, items });
    },
    update: () =>
      link.packUpdate(startTs, {
        context,
        key,
        kind: link.UPDATE.add,
        operand: value,
        value,
        life: 1n << 50n,
      }),
    stamp: () => link.packStamp(startTs, { context, fenceKey: first, delayMs: 1n, pairs }),
    prewrite: () => part({ useAsyncCommit: true, secondaries: [key] }),
    firstPhase: () => part({}),
    commit: () =>
      kvrpcpb.CommitRequest.encode({
        ...started,
        keys: [first, key],
        commitVersion: fromBigInt(id + 1n),
      }).finish(),
    lock: () => lock([first, key]),
    lockRead: () => link.packLockRead({ lock: lock([first]), reads: [key] }),
  }[name]();
}

/** Returns a CheckedWrite of `key`, by a transaction that has made `reads`. */
export function checkedRequestOf(
  context: kvrpcpb.IContext,
  key: Uint8Array,
  reads: Partial<link.CheckedReads>,
  startTs?: bigint,
  fields: kvrpcpb.IPrewriteRequest = {},
): Uint8Array {
  const whole = { context, mutations: [{ key, value: utf8("1") }], primaryLock: key, tryOnePc: true, ...fields };
  const prewrite = kvrpcpb.PrewriteRequest.encode(whole).finish();
  return link.packCheckedWrite({
    write: link.packWrite(startTs, { prewrite, hasExpiries: false, isBlind: false, mustNotWait: false }),
    reads: { readTs: startTs ?? 1n, keys: [], ranges: [], held: undefined, ...reads },
  });
}

export function lockOf(keys: readonly Uint8Array[], ts: bigint): kvrpcpb.IPessimisticLockRequest {
  const mutations = keys.map((key) => ({ op: kvrpcpb.Op.PessimisticLock, key }));
  return { mutations, primaryLock: keys[0] ?? null, forUpdateTs: fromBigInt(ts), waitTimeout: -1 };
}

/** Returns `bytes` with a few changed, dropped, added or repeated. */
export function damaged(bytes: Uint8Array, prng: Prng): Buffer {
  const all = [...bytes];
  for (let left = prng.range(1, 3); left > 0; left--) {
    const at = prng.below(all.length + 1);
    const byte = prng.pick([0, 1, 0x7f, 0x80, 0xff, prng.below(256)]);
    prng.pick([
      () => all.splice(at, 1, byte),
      () => all.splice(at, 1, byte),
      () => all.fill(byte, at, at + 8),
      () => all.splice(at, 0, ...Array<number>(prng.range(1, 10)).fill(byte)),
      () => all.splice(at, prng.pick([1, all.length])),
      () => all.push(...all.slice(at)),
    ])();
  }
  return Buffer.from(all);
}

export class LinkCalls {
  readonly stream: ClientDuplexStream<Buffer, Buffer>;
  readonly ended: Promise<StatusObject>;
  private readonly waiting = new Map<number, (answer: link.LinkFrame) => void>();
  private lastId = 0;

  constructor(client: Client) {
    const same = (bytes: Buffer): Buffer => bytes;
    this.stream = client.makeBidiStreamRequest(link.LINK_PATH, same, same);
    this.stream.on("error", () => {});
    this.stream.on("data", (batch: Buffer) => {
      for (const frame of link.framesOf(batch) ?? []) this.waiting.get(frame.id)?.(frame);
    });
    this.ended = new Promise((resolve) => this.stream.on("status", resolve));
  }

  /** Sends the calls in one message. Rejects if the stream ends before their answers. */
  call(...calls: (readonly [path: string, body: Uint8Array])[]): Promise<link.LinkFrame[]> {
    const frames = calls.map(([label, body]) => ({
      kind: link.FRAME.call,
      id: ++this.lastId,
      label,
      body,
    }));
    const answers = frames.map(({ id }) => new Promise<link.LinkFrame>((resolve) => this.waiting.set(id, resolve)));
    this.stream.write(link.batchOf(frames));
    const end = this.ended.then(({ code, details }) => Promise.reject(new Error(`${code} ${details}`)));
    return Promise.race([Promise.all(answers), end]);
  }
}
