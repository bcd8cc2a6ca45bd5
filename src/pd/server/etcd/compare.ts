/** The comparisons of an etcd transaction. PURE. Source: etcd server/etcdserver/apply.go. */
import { compareBytes, EMPTY_BYTES } from "../../../base/index.js";
import { etcdserverpb, toBigInt, type Wire64 } from "../../../format/pb/index.js";
import type { EtcdEntry } from "../../storage/index.js";

const { CompareResult, CompareTarget } = etcdserverpb.Compare;

/** Stands for the missing key when a range is empty. */
const NO_ENTRY: EtcdEntry = {
  key: EMPTY_BYTES,
  value: EMPTY_BYTES,
  createRevision: 0n,
  modRevision: 0n,
  version: 0n,
  lease: 0n,
};

/**
 * Returns whether a comparison holds for every entry in its range. An empty range compares as one
 * empty pair, except by value: no comparison with the value of a missing key holds.
 */
export function holds(compare: etcdserverpb.Compare, found: readonly EtcdEntry[]): boolean {
  if (found.length > 0) return found.every((entry) => isSo(compare, entry));
  return compare.target !== CompareTarget.VALUE && isSo(compare, NO_ENTRY);
}

function isSo(compare: etcdserverpb.Compare, entry: EtcdEntry): boolean {
  const order = orderOf(compare, entry);
  switch (compare.result) {
    case CompareResult.EQUAL:
      return order === 0;
    case CompareResult.NOT_EQUAL:
      return order !== 0;
    case CompareResult.GREATER:
      return order > 0;
    case CompareResult.LESS:
      return order < 0;
    default:
      return true;
  }
}

/** A comparison that lacks the value for its target compares with zero, or with no bytes. */
function orderOf(compare: etcdserverpb.Compare, entry: EtcdEntry): number {
  const by = (is: bigint, given: Wire64 | null): number => Number(is - toBigInt(given ?? 0));
  switch (compare.target) {
    case CompareTarget.VALUE:
      return compareBytes(entry.value, compare.value ?? NO_ENTRY.value);
    case CompareTarget.VERSION:
      return by(entry.version, compare.version);
    case CompareTarget.CREATE:
      return by(entry.createRevision, compare.createRevision);
    case CompareTarget.MOD:
      return by(entry.modRevision, compare.modRevision);
    case CompareTarget.LEASE:
      return by(entry.lease, compare.lease);
    default:
      return 0;
  }
}
