/**
 * The records of one native write, found in one walk for all that follow an engine's writes: the range cache,
 * the locks in memory, the dead spans and reads that wait for the disk. Hot path.
 */

import type { BatchRecords, RecordVisitor } from "./batch_records.js";
import { CF_PREFIX } from "./cf.js";
import { visitRecords } from "./write_batch.js";

/** A record has four numbers: where its key begins and ends, then the same of its value or its end. */
const PLACES = 4;
/** In place of where the value begins. A range has the complement of where its end begins. */
const DELETE = 0;

export class BatchIndex implements BatchRecords {
  hasRanges = false;
  private readonly places: number[] = [];
  /** Where in `places` the records of the lock CF are. */
  private readonly locks: number[] = [];

  /** Throws KV:Engine:Codec for a damaged representation. */
  constructor(readonly bytes: Uint8Array) {
    const { locks, places } = this;
    const put = (keyAt: number, keyEnd: number, valueAt: number, valueEnd: number): void => {
      if (bytes[keyAt] === CF_PREFIX.lock) locks.push(places.length);
      places.push(keyAt, keyEnd, valueAt, valueEnd);
    };
    visitRecords(bytes, {
      put,
      delete: (keyAt, keyEnd) => put(keyAt, keyEnd, DELETE, DELETE),
      deleteRange: (startAt, startEnd, endAt, endEnd) => {
        this.hasRanges = true;
        put(startAt, startEnd, ~endAt, endEnd);
      },
    });
  }

  get hasLocks(): boolean {
    return this.locks.length > 0;
  }

  visit(visitor: RecordVisitor): void {
    for (let at = 0; at < this.places.length; at += PLACES) this.visitAt(at, visitor);
  }

  visitLocks(visitor: RecordVisitor): void {
    for (const at of this.locks) this.visitAt(at, visitor);
  }

  private visitAt(at: number, visitor: RecordVisitor): void {
    const { places } = this;
    const keyAt = places[at] as number;
    const keyEnd = places[at + 1] as number;
    const valueAt = places[at + 2] as number;
    if (valueAt > DELETE) visitor.put(keyAt, keyEnd, valueAt, places[at + 3] as number);
    else if (valueAt === DELETE) visitor.delete(keyAt, keyEnd);
    else visitor.deleteRange(keyAt, keyEnd, ~valueAt, places[at + 3] as number);
  }
}
