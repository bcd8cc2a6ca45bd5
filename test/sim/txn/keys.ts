/** The keys of the transactional workloads. */
import { utf8 } from "../../../src/base/index.js";
import { keyFromRaw } from "../../../src/format/codec/index.js";

export const LISTS = ["list0", "list1", "list2", "list3", "list4"];
export const ACCOUNTS = ["bank0", "bank1", "bank2", "bank3", "bank4", "bank5"];
export const COUNTERS = ["fork0", "fork1", "fork2"];
export const SLOT_PREFIX = "slot";
export const SLOTS = Array.from({ length: 6 }, (_, i) => `${SLOT_PREFIX}${i}`);
export const REGISTER = "reg0";
/**
 * Lists below and above all other keys, so that they are in two regions as soon as there are two.
 */
export const EDGES = ["a-list", "z-list"] as const;
/**
 * Primaries of transactions whose clients die, below all other keys; many transactions write them.
 */
export const ENDED = ["a-ended0", "a-ended1"] as const;

/** Returns the list, above all other keys, that such a transaction may leave locked. */
export function leftBy(value: number): string {
  return `z-left${value}`;
}

/** The keys at which regions may be split, in order. */
export const TXN_NAMES: readonly string[] = [...ACCOUNTS, ...COUNTERS, ...LISTS, REGISTER];
/** The same as regions of API V1 encode them. */
export const TXN_KEYS: readonly Uint8Array[] = TXN_NAMES.map((key) => keyFromRaw(utf8(key)));
