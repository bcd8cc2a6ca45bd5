/**
 * Keeps raw calls away from transactional data, which in API V1 lies in the same column families. Once a store has
 * the record of raftstore/shared/txn_guard.ts, it refuses each raw call that could reach such data: those on ranges,
 * and those on keys of its form. The rule does not read the data, so no transaction can slip between check and use.
 *
 * The exceptions tell the kinds apart: reads of the default column family (raw_only.ts), and Rutile's backups.
 */
import { equalBytes, KIB, nextKey, ok } from "../../../base/index.js";
import type { CfName } from "../../../engine/index.js";
import { API_VERSION, type ApiVersion, keyTruncateTs, txnRecordOf } from "../../../format/codec/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";
import type { RawReader, RawScanPair } from "../../raw/index.js";
import type { Failure } from "../errors.js";
import type { KvEngine } from "../region/kv_engine.js";
import { mayReachTxnData, TXN_DATA_IN_REACH, unlessGuarded } from "../region/txn_reach.js";
import type { Reply, RequestContext } from "../request.js";

/** Records that are read at once in the search for the owner of a value. It is nearly always the first. */
const RECORDS_AT_ONCE = 4;
const BYTES_AT_ONCE = 64 * KIB;

export class TxnGate {
  constructor(
    private readonly apiVersion: ApiVersion,
    private readonly kv: KvEngine,
  ) {}

  /** Valid for the data that can be read at this call. */
  isClosed(ctx: RequestContext): boolean {
    return this.concerns(ctx) && this.kv.guardsTxnData;
  }

  /** Whether raw commands need no check of their keys, in a Region whose lease holds. Hot path. */
  get letsPass(): boolean {
    return this.apiVersion !== API_VERSION.V1 || !this.kv.guardsTxnData;
  }

  /** Returns the refusal of a read of keys that happens in this turn, if any. */
  keysRefusal(ctx: RequestContext, cf: CfName, keys: readonly Uint8Array[]): Failure | undefined {
    return mayReachTxnData(cf, keys) && this.isClosed(ctx) ? TXN_DATA_IN_REACH : undefined;
  }

  /** Runs a write that may reach transactional data, unless it is refused. */
  async write<T>(ctx: RequestContext, write: () => Promise<Reply<T>>): Promise<Reply<T>> {
    return this.concerns(ctx) ? unlessGuarded(this.kv, ctx, write) : write();
  }

  /** Returns those of the scanned pairs that are raw, and still there. */
  async rawAmong(ctx: RequestContext, cf: CfName, pairs: readonly RawScanPair[]): Promise<Reply<RawScanPair[]>> {
    const { kv } = this;
    const deadlineMs = kv.waits.deadlineOf(ctx);
    const raw: RawScanPair[] = [];
    for (const pair of pairs) {
      const judge = (peer: ReadDelegate): Reply<boolean> | Promise<Reply<boolean>> => {
        const snapshot = kv.snapshot(peer);
        return kv.waits.read(snapshot, deadlineMs, () => ok(isRaw(snapshot, cf, pair.key)), RECORDS_AT_ONCE);
      };
      const isKept = mayReachTxnData(cf, [pair.key]) ? await kv.read(ctx, judge) : ok(true);
      if (!isKept.ok) return isKept;
      if (isKept.value) raw.push(pair);
    }
    return ok(raw);
  }

  private concerns({ isOfClient }: RequestContext): boolean {
    return this.apiVersion === API_VERSION.V1 && isOfClient === true;
  }
}

function isRaw(reader: RawReader, cf: CfName, key: Uint8Array): boolean {
  const value = reader.get(cf, key);
  if (value === undefined) return false;
  if (cf !== "default") return txnRecordOf(cf, key, value) === undefined;
  return !isNamedIn(reader, "write", key) && !isNamedIn(reader, "lock", key);
}

/** Returns whether a record names a long value. No record sorts after its value. */
function isNamedIn(reader: RawReader, cf: CfName, valueKey: Uint8Array): boolean {
  const cursor = reader.cursor(cf, keyTruncateTs(valueKey), nextKey(valueKey), false);
  try {
    for (cursor.seekToLast(); cursor.valid;) {
      const { keys, values } = cursor.take(RECORDS_AT_ONCE, BYTES_AT_ONCE, true);
      const named = keys.map((key, i) => txnRecordOf(cf, key, values[i] as Uint8Array)?.valueKey);
      if (named.some((key) => key !== undefined && equalBytes(key, valueKey))) return true;
    }
    return false;
  } finally {
    cursor.close();
  }
}
