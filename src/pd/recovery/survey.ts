/** Sorts the regions that live stores report into healthy and lost ones. PURE. */
import {
  gapsBetween,
  hasMajority,
  type KeySpan,
  type RecoveryReport,
  type Region,
  type ReplicaReport,
  spansWithin,
} from "../../format/region/index.js";

/**
 * How long a region that could help itself may stand still before it is judged as it is. Three of the
 * longest election timeouts, by default.
 */
export const PATIENCE_MS = 60_000;

export interface Replica extends ReplicaReport {
  readonly storeId: number;
}

/** The replicas of one region that have data, the newest log first. */
export type Group = readonly [Replica, ...Replica[]];

export interface Survey {
  readonly replicas: readonly Replica[];
  readonly healthy: readonly Region[];
  readonly lost: readonly Group[];
  /** The keys that no healthy region has, ascending. */
  readonly unserved: readonly KeySpan[];
  /** Regions that may still elect a leader, finish a merge or catch up. Nothing is done meanwhile. */
  readonly undecided: readonly number[];
}

function groupsOf(replicas: readonly Replica[]): Group[] {
  const groups = new Map<number, [Replica, ...Replica[]]>();
  for (const replica of replicas) {
    const { id, peers } = replica.region;
    if (peers.length > 0) groups.set(id, [replica, ...(groups.get(id) ?? [])]);
  }
  const newestFirst = (a: Replica, b: Replica): number =>
    b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex || a.storeId - b.storeId;
  return [...groups.values()].map((group) => group.sort(newestFirst));
}

/** Returns the replica that has applied the most: it has the newest data and epoch. */
export function furthest(group: Group): Replica {
  return group.reduce((best, next) => (next.appliedIndex > best.appliedIndex ? next : best));
}

function isFrozen(group: Group): boolean {
  return group.some((replica) => replica.isFrozen);
}

function isHealthy(group: Group, live: ReadonlySet<number>): boolean {
  // A leader takes an election timeout to notice that its majority is gone.
  const isLed = group.some((replica) => replica.isServing);
  return isLed && !isFrozen(group) && hasMajority(furthest(group).region, live);
}

/** Members that have yet to apply a split or merge: it may create a replica, or need one. */
function laggards(group: Group): Replica[] {
  const { peers, version } = furthest(group).region;
  return group.filter(
    ({ region, storeId }) => region.version < version && peers.some((peer) => peer.storeId === storeId),
  );
}

export class Surveyor {
  /** Since when replicas have stood still, by their region and applied indexes. */
  private stillSinceMs = new Map<string, number>();

  /** `reports`: one of each live store. */
  survey(reports: readonly RecoveryReport[], nowMs: number): Survey {
    const live = new Set(reports.map(({ storeId }) => storeId));
    const replicas = reports.flatMap(({ replicas, storeId }) => replicas.map((replica) => ({ ...replica, storeId })));
    const healthy: Region[] = [];
    const lost: Group[] = [];
    const awaited: (readonly Replica[])[] = [];
    for (const group of groupsOf(replicas)) {
      const { region } = furthest(group);
      if (isHealthy(group, live)) {
        healthy.push(region);
        awaited.push(laggards(group));
      } else {
        lost.push(group);
        if (!isFrozen(group) && hasMajority(region, live)) awaited.push(group);
      }
    }
    const undecided = this.stillAwaited(awaited, nowMs);
    return { replicas, healthy, lost, unserved: gapsBetween(healthy), undecided };
  }

  private stillAwaited(awaited: readonly (readonly Replica[])[], nowMs: number): number[] {
    const before = this.stillSinceMs;
    this.stillSinceMs = new Map();
    return awaited.flatMap((replicas) => {
      const id = replicas[0]?.region.id;
      if (id === undefined) return [];
      const state = [id, ...replicas.map(({ appliedIndex }) => appliedIndex)].join();
      const sinceMs = before.get(state) ?? nowMs;
      this.stillSinceMs.set(state, sinceMs);
      return nowMs - sinceMs < PATIENCE_MS ? [id] : [];
    });
  }
}

/** Whether a replica has keys that no healthy region serves. */
export function isNeeded({ region }: Replica, { unserved }: Survey): boolean {
  return spansWithin(unserved, region).length > 0;
}
