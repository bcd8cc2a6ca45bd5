/**
 * The record that a store holds transactional data which raw calls must stay away from (storage/raw/txn_gate.ts).
 * It is never taken back.
 *
 * Invariant: `holds` is true no later than such data can be read, on each way that the data can take:
 * - a leader sets the record before it proposes a write of Rutile's client (storage/region/raft_kv.ts);
 * - each message with entries or a snapshot says whether its sender has the record;
 * - data from a version that does not know the record may be anybody's, so it counts unless it is TiDB's. The store
 *   looks for it when such a version has used its directory.
 */
import { EMPTY_BYTES, equalBytes, prefixNext } from "../../../base/index.js";
import type { Engine } from "../../../engine/index.js";
import {
  dataKey,
  dataRange,
  keyFromRaw,
  originKey,
  TXN_GUARD_KEY,
  tidbPrefixOf,
  txnRecordOf,
} from "../../../format/codec/index.js";
import { type Message, MessageType } from "../../raft/index.js";
import type { EnginePort } from "../types/engine_port.js";
import type { StoreMarks } from "./marks.js";

/** PERSISTED: the record's value, and the context of a message with data. */
const SET = Uint8Array.of(1);
const NOT_SET = Uint8Array.of(0);
/** Raw pairs of a column family after which the search for a record gives up. */
const SURVEYED_MAX = 1024;

function bringsData({ type }: Message): boolean {
  return type === MessageType.Append || type === MessageType.Snapshot;
}

export class TxnGuard {
  /** Whether the store has the record. */
  holds: boolean;
  private isStopped = false;

  constructor(
    private readonly port: EnginePort,
    marks: Pick<StoreMarks, "memory" | "noteSurveyed">,
  ) {
    const { engine } = port;
    this.holds = engine.get("raft", TXN_GUARD_KEY) !== undefined;
    if (marks.memory.isSurveyed === true) return;
    if (!this.holds && (hasRecord(engine, "write") || hasRecord(engine, "lock"))) this.raise();
    if (!engine.isReadOnly) marks.noteSurveyed();
  }

  /** The engine keeps a prefix of its writes, so no crash leaves data that is written later without the record. */
  raise(): void {
    if (this.holds) return;
    this.holds = true;
    if (this.port.engine.isReadOnly) return;
    const batch = this.port.engine.newWriteBatch();
    batch.put("raft", TXN_GUARD_KEY, SET);
    this.port.write(batch.bytes(), false, () => {});
  }

  /** Raft does not use the context of these messages. A store of 0.8.0 distrusts one without a context. Hot path. */
  onSend(message: Message): void {
    if (bringsData(message)) message.context = this.holds ? SET : NOT_SET;
  }

  onReceived(message: Message | undefined): void {
    if (this.holds || this.isStopped || message === undefined || !bringsData(message)) return;
    if (equalBytes(message.context, SET)) this.raise();
  }

  stop(): void {
    this.isStopped = true;
  }
}

/** Returns whether a column family has the record of a transaction that is not TiDB's. */
function hasRecord(engine: Engine, cf: "write" | "lock"): boolean {
  const { end, start } = dataRange(EMPTY_BYTES, EMPTY_BYTES);
  const snapshot = engine.snapshot();
  const iter = snapshot.iterate(cf, { lower: start, upper: end, fillCache: false });
  try {
    iter.seekToFirst();
    for (let left = SURVEYED_MAX; iter.valid && left > 0;) {
      const key = originKey(iter.key());
      if (txnRecordOf(cf, key, iter.value()) === undefined) {
        left--;
        iter.next();
        continue;
      }
      const prefix = tidbPrefixOf(key);
      if (prefix === undefined) return true;
      iter.seek(dataKey(keyFromRaw(prefixNext(prefix))));
    }
    return false;
  } finally {
    iter.close();
    snapshot.close();
  }
}
