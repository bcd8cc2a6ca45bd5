/**
 * The identity of a history: its cluster id, and the epoch of its hosts. A restore gives a new id or lineage, and a
 * recovery of hosts a higher epoch. Pure.
 *
 * PERSISTED: a cluster id has these bits. All members and clients compare the whole, also TiKV's.
 *
 *     63            32 31      20 19       0
 *     │ Unix seconds  │  random  │  family  │     a restore keeps the family, which is random at first
 */
const FAMILY = (1n << 20n) - 1n;

const secondsOf = (clusterId: bigint): bigint => clusterId >> 32n;

export function newClusterId(nowMs: number, randomU32: number): bigint {
  return BigInt.asUintN(64, (BigInt(Math.floor(nowMs / 1000)) << 32n) | BigInt(randomU32 >>> 0));
}

/** Returns the id of a cluster that is restored from a backup of `original`. It is later, whatever the clock says. */
export function restoredClusterId(original: bigint, nowMs: number, randomU32: number): bigint {
  const laterMs = Math.max(nowMs, 1000 * Number(secondsOf(original) + 1n));
  return (newClusterId(laterMs, randomU32) & ~FAMILY) | (original & FAMILY);
}

export function isOfFamily(one: bigint, other: bigint): boolean {
  return (one & FAMILY) === (other & FAMILY);
}

/** The most families that a lineage remembers. */
export const LINEAGE_MAX = 8;

const newestOf = (ids: readonly bigint[]): bigint => ids.reduce((a, b) => (a > b ? a : b), 0n);

/**
 * Returns whether `later` was restored from `earlier`, directly or not, or after it from a common ancestor. Each is
 * a cluster's id with its lineage.
 */
export function isRestoredAfter(later: readonly bigint[], earlier: readonly bigint[]): boolean {
  const isRelated = later.some((one) => earlier.some((other) => isOfFamily(one, other)));
  return isRelated && secondsOf(newestOf(later)) > secondsOf(newestOf(earlier));
}

/**
 * Returns the *lineage* of a cluster after a restore. A cluster that runs cannot change its id, so it keeps the ids
 * that the restore would have given it, one for each family. `original` is the id and lineage of the backup's cluster.
 */
export function lineageAfter(
  clusterId: bigint,
  lineage: readonly bigint[],
  original: readonly bigint[],
  nowMs: number,
): readonly bigint[] {
  const own = [clusterId, ...lineage];
  const isKnown = (id: bigint): boolean => own.some((it) => isOfFamily(it, id));
  if (original.every(isKnown) && isRestoredAfter(own, original)) return lineage;
  const later = restoredClusterId(newestOf([...own, ...original]), nowMs, 0) & ~FAMILY;
  const families = new Set([...original, ...lineage].map((id) => id & FAMILY));
  return [...families].slice(0, LINEAGE_MAX).map((family) => later | family);
}

/** When the last restore of a whole cluster began and ended. Both only grow, so they can be told in any order. */
export interface RestoreTimes {
  readonly beganTs: bigint;
  readonly endedTs: bigint;
}

export const NO_RESTORE: RestoreTimes = { beganTs: 0n, endedTs: 0n };

export function isUnfinished({ beganTs, endedTs }: RestoreTimes): boolean {
  return beganTs > endedTs;
}

export function laterRestore(one: RestoreTimes, other: RestoreTimes): RestoreTimes {
  return {
    beganTs: newestOf([one.beganTs, other.beganTs]),
    endedTs: newestOf([one.endedTs, other.endedTs]),
  };
}

/** The caller_component of members and of the tools of backups. PD serves them during a restore. */
export const OWN_CALLER = "rutile-internal";

/** What tells the histories of one cluster id apart. A PD that is no host says 0 and "". */
export interface HostsTimeline {
  /** That of the roster, once a second host has joined. */
  readonly epoch: number;
  /** Until then: the address of the one host of a --join list that has the data. */
  readonly soleAddress: string;
}

/** Returns why a client that has used `known` would lose its writes on `found`; undefined if it may go on there. */
export function whyOtherTimeline(known: HostsTimeline, found: HostsTimeline): string | undefined {
  if (found.epoch > 0) return found.epoch < known.epoch ? "a recovery of its cluster has left it behind" : undefined;
  if (found.soleAddress === "" || found.soleAddress === known.soleAddress) return undefined;
  return known.epoch > 0 || known.soleAddress !== "" ? "it serves a separate copy of the data" : undefined;
}
