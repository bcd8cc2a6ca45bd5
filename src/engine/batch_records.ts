/** A write batch together with its index: how records are passed on without an object for each. */
import { assert } from "../base/index.js";
import { BatchIndex, type RecordVisitor } from "./batch_index.js";

export class BatchRecords {
  /** Without an index it walks the representation, and throws KV:Engine:Codec if that is damaged. */
  constructor(
    readonly bytes: Uint8Array,
    readonly index = BatchIndex.of(bytes),
  ) {
    assert(index.sizeBytes === bytes.length, "an index belongs to its batch");
  }

  visit(visitor: RecordVisitor): void {
    this.index.visit(visitor);
  }

  /** Visits only the records of the lock CF. */
  visitLocks(visitor: RecordVisitor): void {
    this.index.visitLocks(this.bytes, visitor);
  }
}
