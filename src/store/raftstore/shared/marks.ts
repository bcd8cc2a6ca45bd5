/**
 * What this store remembers for PD (region/marks.ts), and its defence against ids that PD hands out
 * twice. Not here: when it is reported (start.ts, workers/marks.ts).
 *
 * Invariant: `memory.generation` is on disk. So after a crash the directory never has a lower one than
 * PD has heard of, and only an old copy does.
 */
import { assert, EMPTY_BYTES, equalBytes, errorMessage, TikvError } from "../../../base/index.js";
import type { Engine, Snapshot } from "../../../engine/index.js";
import { STORE_MEMORY_KEY } from "../../../format/codec/index.js";
import { rutilepb } from "../../../format/pb/index.js";
import {
  type FeedTerms,
  highestIdOf,
  type Marks,
  mergeMarks,
  type Region,
  type StoreMemory,
  storeMemoryFromPb,
  storeMemoryToPb,
} from "../../../format/region/index.js";
import { loadRegions } from "../log/loader.js";
import type { EnginePort } from "../types/engine_port.js";
import { readRegionLocalState } from "../types/local_state.js";

/** Returns the record on disk. Throws KV:Engine:Codec if it is damaged. */
function readRecord(reader: Pick<Snapshot, "get">): StoreMemory {
  const record = reader.get("raft", STORE_MEMORY_KEY);
  try {
    return storeMemoryFromPb(record === undefined ? null : rutilepb.StoreMemory.decode(record));
  } catch (cause) {
    const text = `the store's record of PD's marks is damaged: ${errorMessage(cause)}`;
    throw new TikvError("KV:Engine:Codec", text, { cause });
  }
}

/** Returns what a store's directory remembers, also if its version kept no record. O(regions). */
export function readStoreMemory(engine: Engine): StoreMemory {
  const record = readRecord(engine);
  return { ...record, highestId: Math.max(record.highestId, loadRegions(engine).highestId) };
}

export class StoreMarks {
  private current: StoreMemory;
  /** The generation of the newest write, which may be under way. */
  private written: number;
  private isDisowned = false;
  /** The record of the newest write. */
  private lastRecord: Uint8Array = EMPTY_BYTES;

  constructor(private readonly port: EnginePort) {
    this.current = readStoreMemory(port.engine);
    this.written = this.current.generation;
  }

  get memory(): StoreMemory {
    return this.current;
  }

  /** Notes that an id is in use. The next write keeps it. */
  noteId(id: number): void {
    if (id > this.current.highestId) this.current = { ...this.current, highestId: id };
  }

  /** Keeps PD's marks. It writes nothing if the record stays the same. */
  keep(told: Marks): void {
    this.merge(told);
    if (!equalBytes(this.record(), this.lastRecord)) this.write(false, () => {});
  }

  /** Keeps PD's marks; calls `done` when they are durable. */
  keepDurably(told: Marks, done: () => void): void {
    this.merge(told);
    this.write(true, done);
  }

  /** Notes PD's record of the history of raw keys, so that neither a restart nor the loss of PD's data undoes it. */
  noteRawHistory({ keepsRawHistory, rawLostTs }: FeedTerms): void {
    const news = {
      ...(keepsRawHistory && this.current.keepsRawHistory !== true && { keepsRawHistory }),
      ...(rawLostTs > (this.current.rawLostTs ?? 0n) && { rawLostTs }),
    };
    if (Object.keys(news).length === 0) return;
    this.current = { ...this.current, ...news };
    this.write(true, () => {});
  }

  /** See txn_guard.ts. */
  noteSurveyed(): void {
    this.current = { ...this.current, isSurveyed: true };
    this.write(false, () => {});
  }

  /** Begins the next generation; calls `done` when it is durable and may be reported. */
  advance(done: () => void): void {
    const generation = ++this.written;
    this.write(true, () => {
      assert(generation > this.current.generation, "generations become durable in their order");
      this.current = { ...this.current, generation };
      done();
    });
  }

  /**
   * Marks the directory as an old copy that PD has not recognized: with the first generation on disk, PD
   * refuses it at each later start. Calls `done` when that is durable; only the first call counts.
   */
  disown(done: () => void): void {
    if (this.isDisowned) return;
    this.isDisowned = true;
    this.write(true, done);
  }

  /**
   * Returns one of the ids, which PD has handed out as new, that a region or a peer has already.
   * `regions` are those of this store; of destroyed ones, the region's own id is recognized.
   */
  findSeen(ids: readonly number[], regions: () => Iterable<Region>): number | undefined {
    const suspects = new Set(ids.filter((id) => id <= this.current.highestId));
    for (const id of ids) this.noteId(id);
    if (suspects.size === 0) return undefined;
    for (const { id, peers } of regions()) {
      if (suspects.has(id)) return id;
      for (const peer of peers) if (suspects.has(peer.id)) return peer.id;
    }
    return [...suspects].find((id) => readRegionLocalState(this.port.engine, id) !== undefined);
  }

  /** Notes the ids of a region that is on this store. */
  noteRegion(region: Region): void {
    this.noteId(highestIdOf(region));
  }

  private merge(told: Marks): void {
    this.current = { ...this.current, marks: mergeMarks(this.current.marks, told) };
  }

  private record(): Uint8Array {
    const generation = this.isDisowned ? 0 : this.written;
    return rutilepb.StoreMemory.encode(storeMemoryToPb({ ...this.current, generation })).finish();
  }

  private write(isSynced: boolean, done: () => void): void {
    this.lastRecord = this.record();
    const batch = this.port.engine.newWriteBatch();
    batch.put("raft", STORE_MEMORY_KEY, this.lastRecord);
    this.port.write(batch.bytes(), isSynced, done);
  }
}

/** Returns the error that ends a store on an old copy of its directory; `proof` says how it shows. */
export function oldCopyError(storeId: number, proof: string): TikvError {
  return new TikvError(
    "RUTILE:Store:OldCopy",
    `store ${storeId} was started on an old copy of its data directory: ${proof}. It has forgotten ` +
      "writes and votes, so serving it could lose acknowledged writes",
  );
}
