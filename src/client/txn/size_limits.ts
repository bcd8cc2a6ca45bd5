/** The limits on the size of a transaction. Pure. */
import { TXN_CLIENT_DEFAULTS } from "../options/txn.js";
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
  const what = `a transaction of ${count} keys, at ${KEY_WEIGHT_BYTES} bytes for each,`;
  throw new TxnTooLargeError(what, count * KEY_WEIGHT_BYTES, maxBytes);
}
