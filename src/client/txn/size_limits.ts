/** The limits on the size of a transaction. Pure. */
import { quoteKey } from "../../format/codec/index.js";
import { TXN_CLIENT_DEFAULTS } from "../options/txn.js";
import type { TxnClientContext } from "./context.js";
import { TxnTooLargeError } from "./errors.js";

/**
 * However small a key and its value are, they take some 3 KB of memory until their commit has ended. Without this
 * weight, `txnBytesMax` would admit millions of keys, and the process would run out of memory.
 */
const KEY_WEIGHT_BYTES = 512;

/** Throws TxnTooLarge if a transaction may not have `count` keys. Only a `txnBytesMax` above the default matters. */
export function checkKeyCount(count: number, { txnBytesMax }: { readonly txnBytesMax: number }): void {
  const maxBytes = Math.max(txnBytesMax, TXN_CLIENT_DEFAULTS.txnBytesMax);
  if (count * KEY_WEIGHT_BYTES <= maxBytes) return;
  const what = `a transaction of up to ${count} keys, at ${KEY_WEIGHT_BYTES} bytes for each,`;
  throw new TxnTooLargeError(what, count * KEY_WEIGHT_BYTES, maxBytes);
}

/** What the pairs of one call add to their transaction. */
export interface Growth {
  readonly bytes: number;
  readonly keys: number;
}

export const NO_GROWTH: Growth = { bytes: 0, keys: 0 };

/** Returns the growth by a pair and the `earlier` pairs of its call, which are not written yet. Throws TxnTooLarge. */
export type CheckSize = (key: Uint8Array, valueBytes: number, earlier?: Growth) => Growth;

/** The writes of a transaction, or its adds. */
interface KeyBuffer {
  readonly size: number;
  readonly sizeBytes: number;
  has(key: Uint8Array): boolean;
}

export function sizeCheckOf({ options, parts }: TxnClientContext, own: KeyBuffer, adds: KeyBuffer): CheckSize {
  return (key, valueBytes, earlier = NO_GROWTH) => {
    const { entryBytesMax, txnBytesMax } = options;
    const entry = key.length + valueBytes;
    if (entry > entryBytesMax)
      throw new TxnTooLargeError(
        `key ${quoteKey(parts.mode.fromWire(key))}: a pair`,
        entry,
        entryBytesMax,
        "entryBytesMax",
      );
    const bytes = earlier.bytes + entry;
    const allBytes = own.sizeBytes + adds.sizeBytes + bytes;
    if (allBytes > txnBytesMax) throw new TxnTooLargeError("the transaction", allBytes, txnBytesMax);
    const isKnown = (own.size > 0 && own.has(key)) || (adds.size > 0 && adds.has(key));
    const keys = earlier.keys + (isKnown ? 0 : 1);
    checkKeyCount(own.size + adds.size + keys, options);
    return { bytes, keys };
  };
}
