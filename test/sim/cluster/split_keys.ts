/** The keys at which the nemesis splits regions. */
import { utf8 } from "../../../src/base/index.js";
import { rawSplitKeys } from "../calls/keys.js";
import { LOCK_SPLIT_KEYS } from "../locks/keys.js";
import type { SimOptions } from "../options.js";
import { QUEUE_SPLIT_KEYS } from "../queue/keys.js";
import { SUM_SPLIT_KEYS } from "../sums/keys.js";
import { LISTS, SLOTS, TXN_NAMES } from "../txn/keys.js";
import { keyModeFor } from "../txn/ports.js";
import { SPLIT_KEYS } from "../waits/draw.js";

/** Returns them in order, as regions encode them. */
export function splitKeysOf(options: SimOptions): Uint8Array[] {
  const { drawn, isTxn, keys } = options;
  const encoded = (kind: "raw" | "txn", names: readonly (string | Uint8Array)[]): Uint8Array[] => {
    const mode = keyModeFor(options, kind);
    return names.map((name) => mode.toPd(mode.toWire(typeof name === "string" ? utf8(name) : name)));
  };
  if (options.waits) return encoded("txn", SPLIT_KEYS);
  if (options.hasQueues) return encoded("txn", QUEUE_SPLIT_KEYS);
  if (options.isSingle) return encoded("txn", rawSplitKeys(keys));
  if (options.isSerializable) return encoded("txn", LISTS);
  if (options.hasSums) return encoded("txn", SUM_SPLIT_KEYS);
  if (options.hasLocks) return encoded("txn", LOCK_SPLIT_KEYS);
  const raw = encoded("raw", rawSplitKeys(keys));
  const txn = encoded("txn", drawn === undefined ? TXN_NAMES : [...TXN_NAMES, ...SLOTS]);
  if (drawn?.mode === "V2") return [...raw, ...txn];
  if (isTxn) return txn;
  // The clients of the plain cluster have only the registers.
  return drawn === undefined ? raw.slice(0, 2 * keys) : raw;
}
