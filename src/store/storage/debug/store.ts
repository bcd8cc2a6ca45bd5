/**
 * Shows what a store holds on disk, whoever leads its regions, for operators. Source: tikv
 * src/server/debug.rs.
 */
import { type KeyRange, toHex } from "../../../base/index.js";
import type { CfName, Engine, Snapshot } from "../../../engine/index.js";
import { applyStateKey, dataRange, raftStateKey, regionStateKey } from "../../../format/codec/index.js";
import type { JobScheduler } from "../../jobs/index.js";
import { appliedIndexOf, type RegionRouter, readRegionLocalState } from "../../raftstore/index.js";
import { type MvccPage, mvccPage } from "./mvcc_scan.js";
import { type Properties, propertiesOf } from "./properties.js";

/** The records of a region on disk, as bytes of raft_serverpb messages. */
export interface RegionRecords {
  readonly raftState: Uint8Array | undefined;
  readonly applyState: Uint8Array | undefined;
  readonly regionState: Uint8Array | undefined;
}

/** Ranges that are read whole at a time; each holds a snapshot. */
const WALKS_MAX = 4;

export class StoreDebug {
  private readonly walks = new Map<Promise<unknown>, AbortController>();

  constructor(
    private readonly engine: Engine,
    private readonly router: RegionRouter,
    private readonly scheduler: JobScheduler,
  ) {}

  /** Whether a further request for properties must be refused. */
  get isBusy(): boolean {
    return this.walks.size >= WALKS_MAX;
  }

  get isIdle(): boolean {
    return this.walks.size === 0;
  }

  /** Regions with a peer here, ascending. */
  regionIds(): number[] {
    return this.router.delegates().map(({ region }) => region.id);
  }

  /** undefined when this store has nothing of the region, not even a tombstone. */
  regionRecords(id: number): RegionRecords | undefined {
    const keys = [raftStateKey(id), applyStateKey(id), regionStateKey(id)];
    const [raftState, applyState, regionState] = this.read((snapshot) => snapshot.multiGet("raft", keys));
    return (raftState ?? applyState ?? regionState) && { raftState, applyState, regionState };
  }

  get(cf: CfName, engineKey: Uint8Array): Uint8Array | undefined {
    return this.engine.get(cf, engineKey);
  }

  mvccPage(range: KeyRange): MvccPage {
    return this.read((snapshot) => mvccPage(snapshot, range));
  }

  rangeProperties(range: KeyRange, abort: AbortController): Promise<Properties> {
    return this.walk(abort, (snapshot) => propertiesOf(snapshot, range, abort.signal, this.scheduler));
  }

  /** Returns the properties at one applied index; undefined if the region's data is not whole here. */
  async regionProperties(id: number, abort: AbortController): Promise<Properties | undefined> {
    if (this.router.delegate(id)?.dataReady !== true) return undefined;
    return this.walk(abort, async (snapshot) => {
      const region = readRegionLocalState(snapshot, id)?.region;
      const applied = appliedIndexOf(snapshot, id);
      if (region === undefined || applied === undefined) return undefined;
      return {
        "region.start_key": toHex(region.startKey),
        "region.end_key": toHex(region.endKey),
        "region.applied_index": applied,
        ...(await propertiesOf(snapshot, dataRange(region.startKey, region.endKey), abort.signal, this.scheduler)),
      };
    });
  }

  /** Resolves when no snapshot is held any more. */
  async stop(): Promise<void> {
    for (const abort of this.walks.values()) abort.abort();
    // Assertions: each of these has its own caller.
    await Promise.allSettled(this.walks.keys());
  }

  /** Writes continue meanwhile: without a snapshot the records might not belong together. */
  private read<T>(use: (snapshot: Snapshot) => T): T {
    const snapshot = this.engine.snapshot();
    try {
      return use(snapshot);
    } finally {
      snapshot.close();
    }
  }

  private walk<T>(abort: AbortController, use: (snapshot: Snapshot) => Promise<T>): Promise<T> {
    const snapshot = this.engine.snapshot();
    const walking = use(snapshot).finally(() => {
      snapshot.close();
      this.walks.delete(walking);
    });
    this.walks.set(walking, abort);
    return walking;
  }
}
