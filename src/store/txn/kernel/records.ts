/** What a kernel has written for one command. Objects for single keys are made only on request. */

import { MVCC_PREFIX_BYTES, TXN_NOTE_BYTES, TXN_NOTE_WAS_PESSIMISTIC } from "../../../base/kernel/index.js";
import { BatchIndex } from "../../../engine/index.js";
import { parseLock } from "../../../format/codec/index.js";
import type { KeyedLock, ReleasedLock } from "../../mvcc/index.js";

/** Which locks a command removes: those of all its keys, or only pessimistic ones, as one phase does. */
export interface Release {
  readonly startTs: bigint;
  readonly commitTs: bigint;
  readonly isOfAllKeys: boolean;
}

export class KernelRecords {
  /** The representation of a write batch. */
  readonly batch: Uint8Array;
  readonly batchIndex: BatchIndex;

  /** `output` is a copy of the kernel's output. */
  constructor(
    private readonly output: Uint8Array,
    /** The number of records. */
    readonly count: number,
    private readonly keys: readonly Uint8Array[],
    /** The keys whose pessimistic lock in the leader's memory they replace. */
    readonly replaced: readonly Uint8Array[],
    private readonly release: Release | undefined,
  ) {
    this.batch = output.subarray(keys.length * TXN_NOTE_BYTES);
    this.batchIndex = BatchIndex.of(this.batch);
  }

  /** Returns the TTL of the lock that a prewrite has given to key number `index`. */
  ttlOf(index: number): bigint {
    return new DataView(this.output.buffer, this.output.byteOffset).getBigUint64(index * TXN_NOTE_BYTES, true);
  }

  released(): ReleasedLock[] {
    if (this.release === undefined) return [];
    const { commitTs, isOfAllKeys, startTs } = this.release;
    const all = this.keys.map((key, index) => {
      const pessimistic = this.output[index * TXN_NOTE_BYTES + TXN_NOTE_WAS_PESSIMISTIC] !== 0;
      return { startTs, commitTs, key, pessimistic };
    });
    return isOfAllKeys ? all : all.filter(({ pessimistic }) => pessimistic);
  }

  acquired(): KeyedLock[] {
    if (this.release !== undefined) return [];
    const { batch } = this;
    const locks: KeyedLock[] = [];
    this.batchIndex.visitLocks(batch, {
      put: (keyAt, keyEnd, valueAt, valueEnd) => {
        const key = batch.subarray(keyAt + MVCC_PREFIX_BYTES, keyEnd);
        locks.push({ key, lock: parseLock(batch.subarray(valueAt, valueEnd)) });
      },
      delete: () => {},
      deleteRange: () => {},
    });
    return locks;
  }
}
