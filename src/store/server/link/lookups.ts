/** The keys that a direct scan reads beside its page, at the same timestamp. Hot path. */
import { COLLECTION_KEY_BYTES_MAX, keyFromRaw, recordKeyOf } from "../../../format/codec/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
import { DECLINED, LOOKUPS_MAX, type Lookups, READ_BYTES_MAX } from "../../../rpc/link/index.js";
import type { TxnContext, TxnStorage } from "../../storage/index.js";
import { type Answer, answered } from "../rpc.js";
import { readPairs, valuesOf } from "./reads.js";

/**
 * Returns the response of a Read of the keys to which the encoded ScanResponse `page` leads. It is declined as a whole,
 * for example if one of them is locked, or has another leader.
 */
export function lookUp(
  txn: TxnStorage,
  ctx: TxnContext,
  { key: first, records }: Lookups,
  page: Uint8Array,
  ts: bigint,
): Answer<Uint8Array> {
  const keys = [keyFromRaw(first)];
  if (records !== undefined) {
    // Each key repeats the prefix.
    if (records.count > LOOKUPS_MAX || records.recordPrefix.length > COLLECTION_KEY_BYTES_MAX) return DECLINED;
    for (const { error, key, value } of kvrpcpb.ScanResponse.decode(page).pairs.slice(0, records.count)) {
      const recordKey = error === null ? recordKeyOf(records, key, value) : undefined;
      if (recordKey === undefined) return DECLINED;
      keys.push(keyFromRaw(recordKey));
    }
  }
  const read = readPairs(txn, { isLookup: true, ...ctx }, keys, ts, READ_BYTES_MAX);
  return answered(read, (pairs) => valuesOf(keys, pairs, READ_BYTES_MAX));
}
