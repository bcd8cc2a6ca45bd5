/**
 * One promise for all leaders that hibernate without locks. While nothing happens to them, each round sends
 * the same bytes with a new timestamp. So neither side makes an object for each region, whose collection
 * would be most of what an idle store does.
 */

import type { Region } from "../../../format/region/index.js";
import type { ReadDelegate, RegionRouter } from "../../raftstore/index.js";
import type { ReadProgress } from "./progress.js";

/** A region's id and applied index, as doubles. */
const ROW_BYTES = 16;
/** Keeps a list within the size of a gRPC message. */
const SLEEPERS_MAX = 200_000;

interface Sleeper {
  readonly peer: ReadDelegate;
  readonly region: Region;
  readonly term: bigint;
  readonly applied: number;
}

export class SleeperList {
  /** What each other store is sent. */
  readonly byStore = new Map<number, Uint8Array>();
  private readonly sleepers: readonly Sleeper[];

  private constructor(peers: readonly ReadDelegate[]) {
    this.sleepers = peers.map((peer) => {
      return { peer, region: peer.region, term: peer.term, applied: peer.applied };
    });
    const rows = new Map<number, Sleeper[]>();
    for (const sleeper of this.sleepers) {
      for (const { storeId } of sleeper.region.peers) {
        if (storeId === sleeper.peer.self.storeId) continue;
        if (!rows.has(storeId)) rows.set(storeId, []);
        rows.get(storeId)?.push(sleeper);
      }
    }
    for (const [storeId, own] of rows) this.byStore.set(storeId, encoded(own));
  }

  /** Returns undefined unless all of the leaders are known to have no lock. */
  static of(peers: readonly ReadDelegate[], isUnlocked: (peer: ReadDelegate) => boolean): SleeperList | undefined {
    return peers.length <= SLEEPERS_MAX && peers.every(isUnlocked) ? new SleeperList(peers) : undefined;
  }

  /** Whether all still sleep as they did. Such a leader has applied its whole log. */
  get isUnchanged(): boolean {
    return this.sleepers.every(
      ({ applied, peer, region, term }) =>
        peer.isLeader && peer.isHibernating && peer.applied === applied && peer.term === term && peer.region === region,
    );
  }

  promise(safeTs: bigint, progress: ReadProgress): void {
    for (const { applied, peer } of this.sleepers) progress.raise(peer, applied, safeTs);
  }
}

function encoded(sleepers: readonly Sleeper[]): Uint8Array {
  const bytes = Buffer.allocUnsafe(sleepers.length * ROW_BYTES);
  for (const [row, { applied, region }] of sleepers.entries()) {
    bytes.writeDoubleLE(region.id, row * ROW_BYTES);
    bytes.writeDoubleLE(applied, row * ROW_BYTES + ROW_BYTES / 2);
  }
  return bytes;
}

/** Takes the promise of another store for the regions in its list that have a replica here. */
export function takeSleepers(
  list: Uint8Array,
  safeTs: bigint,
  progress: ReadProgress,
  router: Pick<RegionRouter, "delegate">,
): void {
  const view = new DataView(list.buffer, list.byteOffset, list.length);
  for (let at = 0; at + ROW_BYTES <= list.length; at += ROW_BYTES) {
    const peer = router.delegate(view.getFloat64(at, true));
    const appliedIndex = view.getFloat64(at + ROW_BYTES / 2, true);
    if (peer !== undefined && Number.isSafeInteger(appliedIndex)) progress.raise(peer, appliedIndex, safeTs);
  }
}
