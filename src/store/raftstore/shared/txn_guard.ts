/**
 * The record that a store holds transactional data which raw calls must stay away from (storage/raw/txn_gate.ts).
 * It is never taken back.
 *
 * Invariant: the record reaches a store no later than such data, on each way that the data can take:
 * - in the log, the first writes of Rutile's client to a Region have the record in their batch
 *   (storage/region/raft_kv.ts). A replica of any version applies it like the rest of the batch;
 * - the message of a snapshot says whether its sender has the record;
 * - data from a version that did not know the record may be anybody's, so the first start sets it if there is any.
 */
import { compareBytes, EMPTY_BYTES, equalBytes } from "../../../base/index.js";
import { type Engine, WriteBatchBuilder } from "../../../engine/index.js";
import {
  dataRange,
  isEncodedKey,
  keyFromRaw,
  originKey,
  suitsBothKinds,
  TXN_GUARD_KEY,
  TXN_SURVEYED_KEY,
  txnRecordOf,
  userKeyFrom,
} from "../../../format/codec/index.js";
import type { Region } from "../../../format/region/index.js";
import { type Message, MessageType } from "../../raft/index.js";
import type { EnginePort } from "../types/engine_port.js";

const SET = Uint8Array.of(1);
/** Entries of a column family among which a record is looked for. Raw pairs may lie before it. */
const SURVEYED_MAX = 1024;

function batchOf(key: Uint8Array): Uint8Array {
  const batch = new WriteBatchBuilder();
  batch.put("raft", key, SET);
  return batch.bytes();
}

/** The write batch that sets the record. */
export const TXN_GUARD_BATCH = batchOf(TXN_GUARD_KEY);

export class TxnGuard {
  /** Whether `holds` or `raise` has met the record. */
  isKnown = false;

  constructor(private readonly port: EnginePort) {
    const { engine } = port;
    if (engine.get("raft", TXN_SURVEYED_KEY) !== undefined) return;
    if (hasRecord(engine, "write") || hasRecord(engine, "lock")) this.raise();
    this.save(batchOf(TXN_SURVEYED_KEY));
  }

  /** Reads the engine until it is true, because a follower applies the record without a look at it. */
  get holds(): boolean {
    this.isKnown ||= this.port.engine.get("raft", TXN_GUARD_KEY) !== undefined;
    return this.isKnown;
  }

  /** The engine keeps a prefix of its writes, so no crash leaves data that is written later without the record. */
  raise(): void {
    if (this.isKnown) return;
    this.isKnown = true;
    this.save(TXN_GUARD_BATCH);
  }

  /** Raft does not use the context of a snapshot's message, and older versions ignore it. */
  onSend(message: Message): void {
    if (message.type === MessageType.Snapshot && this.holds) message.context = SET;
  }

  onReceived(message: Message | undefined): void {
    if (message?.type === MessageType.Snapshot && equalBytes(message.context, SET)) this.raise();
  }

  /** Moves ascending split keys up to boundaries that clients of transactions can use, which a raw key may not be. */
  boundaries({ endKey }: Region, splitKeys: readonly Uint8Array[]): readonly Uint8Array[] {
    const suits = (key: Uint8Array): boolean => isEncodedKey(key) || suitsBothKinds(key);
    if (splitKeys.every(suits) || !this.holds) return splitKeys;
    const moved = splitKeys.map((key) => (suits(key) ? key : keyFromRaw(userKeyFrom(key)))).sort(compareBytes);
    const isInside = (key: Uint8Array): boolean => endKey.length === 0 || compareBytes(key, endKey) < 0;
    return moved.filter((key, i) => isInside(key) && !equalBytes(key, moved[i - 1] ?? EMPTY_BYTES));
  }

  private save(batch: Uint8Array): void {
    if (!this.port.engine.isReadOnly) this.port.write(batch, false, () => {});
  }
}

function hasRecord(engine: Engine, cf: "write" | "lock"): boolean {
  const { end, start } = dataRange(EMPTY_BYTES, EMPTY_BYTES);
  const snapshot = engine.snapshot();
  const iter = snapshot.iterate(cf, { lower: start, upper: end, fillCache: false });
  try {
    iter.seekToFirst();
    for (let left = SURVEYED_MAX; iter.valid && left > 0; left--, iter.next()) {
      if (txnRecordOf(cf, originKey(iter.key()), iter.value()) !== undefined) return true;
    }
    return false;
  } finally {
    iter.close();
    snapshot.close();
  }
}
