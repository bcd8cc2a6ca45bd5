/**
 * The record that a store holds transactional data which raw calls must stay away from (storage/raw/txn_gate.ts).
 * It is never taken back.
 *
 * Invariant: `holds` is true no later than such data can be read, on each way that the data can take:
 * - a leader sets the record before it proposes a write of Rutile's client (storage/region/raft_kv.ts);
 * - each message with entries or a snapshot says whether its sender has the record;
 * - data from a version that does not know the record may be anybody's, so it counts unless it is TiDB's. The store
 *   looks for it when such a version has used its directory, or has sent it data.
 */
import { EMPTY_BYTES, equalBytes, prefixNext, type Timers } from "../../../base/index.js";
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

/** PERSISTED: the record's value, and the context of a message with data. An older sender leaves the context empty. */
const SET = Uint8Array.of(1);
const NOT_SET = Uint8Array.of(0);
/** Raw pairs of a column family after which the search for a record gives up. */
const SURVEYED_MAX = 1024;
/** So long after the last message of an earlier version, its data is taken to be applied. */
const APPLIED_AFTER_MS = 300_000;

function bringsData({ type }: Message): boolean {
  return type === MessageType.Append || type === MessageType.Snapshot;
}

export class TxnGuard {
  /** Whether the store has the record. */
  isKnown: boolean;
  /** Defined while data of an earlier version may still be applied. */
  private cancelWait: (() => void) | undefined;
  private hasNewDoubt = false;
  private isStopped = false;

  constructor(
    private readonly port: EnginePort,
    private readonly marks: Pick<StoreMarks, "memory" | "noteSurveyed">,
    private readonly timers: Timers,
  ) {
    this.isKnown = port.engine.get("raft", TXN_GUARD_KEY) !== undefined;
    if (marks.memory.isSurveyed !== true) this.surveyFinally();
  }

  /** Reads the engine while data of an earlier version arrives. */
  get holds(): boolean {
    if (this.cancelWait !== undefined) this.survey();
    return this.isKnown;
  }

  /** The engine keeps a prefix of its writes, so no crash leaves data that is written later without the record. */
  raise(): void {
    if (this.isKnown) return;
    this.isKnown = true;
    if (this.port.engine.isReadOnly) return;
    const batch = this.port.engine.newWriteBatch();
    batch.put("raft", TXN_GUARD_KEY, SET);
    this.port.write(batch.bytes(), false, () => {});
  }

  /** Raft does not use the context of these messages. Earlier versions ignore it, and send none. Hot path. */
  onSend(message: Message): void {
    if (!bringsData(message)) return;
    const isSet = message.type === MessageType.Snapshot ? this.holds : this.isKnown;
    message.context = isSet ? SET : NOT_SET;
  }

  onReceived(message: Message | undefined): void {
    if (this.isKnown || this.isStopped || message === undefined || !bringsData(message)) return;
    if (equalBytes(message.context, SET)) this.raise();
    if (message.context.length > 0) return;
    if (this.cancelWait !== undefined) this.hasNewDoubt = true;
    else {
      this.marks.noteSurveyed(false);
      this.awaitOldData();
    }
  }

  stop(): void {
    this.isStopped = true;
    this.cancelWait?.();
  }

  /** The wait must end, or the later transactions of TiKV's clients would count too. */
  private awaitOldData(): void {
    this.hasNewDoubt = false;
    this.cancelWait = this.timers.after(APPLIED_AFTER_MS, () => {
      this.cancelWait = undefined;
      if (this.hasNewDoubt) this.awaitOldData();
      else this.surveyFinally();
    });
  }

  private surveyFinally(): void {
    this.survey();
    if (!this.port.engine.isReadOnly) this.marks.noteSurveyed(true);
  }

  private survey(): void {
    const { engine } = this.port;
    if (!this.isKnown && (hasRecord(engine, "write") || hasRecord(engine, "lock"))) this.raise();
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
