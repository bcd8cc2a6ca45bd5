/** The kinds of run among which long runs alternate. */
import type { RunKind } from "./draw.js";

/** Their number is prime: runs vary with their seed modulo 2, 3 and 8, and each kind must meet all of that. */
export const WORKLOADS: readonly RunKind[] = [
  {},
  { txn: true },
  { gc: true },
  { expiry: true },
  { lose: true },
  { feed: true },
  { watch: true },
  { "raw-watch": true },
  { single: true },
  { serializable: true },
  { gc: true, late: true },
  { locks: true },
  { queues: true },
  { single: true, link: true },
  { serializable: true, link: true },
  { queues: true, link: true },
  { locks: true, link: true },
  { txn: true, link: true },
  { waits: true },
  { once: true },
  { sums: true },
  { sums: true, link: true },
  { sums: true, link: true, gc: true },
];

export function workloadOf(seed: bigint): RunKind {
  return WORKLOADS[Number(seed % BigInt(WORKLOADS.length))] as RunKind;
}
