/** How the records of a write are passed on without an object for each. */

/** Receives records as offsets into their representation; keys carry the CF prefix byte. */
export interface RecordVisitor {
  put(keyAt: number, keyEnd: number, valueAt: number, valueEnd: number): void;
  delete(keyAt: number, keyEnd: number): void;
  deleteRange(startAt: number, startEnd: number, endAt: number, endEnd: number): void;
}

/** The records of one native write, which are known to be whole. */
export interface BatchRecords {
  /** The representation. */
  readonly bytes: Uint8Array;
  readonly hasLocks: boolean;
  /** Whether it deletes a range. */
  readonly hasRanges: boolean;
  visit(visitor: RecordVisitor): void;
  /** Visits only the records of the lock CF. */
  visitLocks(visitor: RecordVisitor): void;
}
