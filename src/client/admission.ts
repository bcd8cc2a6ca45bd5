/**
 * Bounds the memory of waiting calls. Each call of a program is admitted once, at the public method, regardless of
 * where it waits afterwards. All clients of a thread share the bound, because they share its heap. Hot path.
 */
import { getHeapStatistics } from "node:v8";
import { usableMemoryBytes } from "../base/config/machine/index.js";
import { KIB, MIB } from "../base/index.js";
import { IS_NODE } from "../base/os/index.js";
import { ClientError } from "./errors.js";

/**
 * The fraction of the bound up to which each kind of call is admitted. A call that makes further calls must leave room
 * for them: many transactions must not crowd out their own reads, nor a lock's waiters the transactions of its holder.
 * The last part is reserved for the steps of transactions that have begun.
 */
const SHARES = { lock: 0.5, leading: 0.6, single: 0.85, step: 1 } as const;
/**
 * One call counts for at most this fraction of the bound, so that one large batch does not get all other calls refused.
 * Two do.
 */
const CALL_SHARE_MAX = 0.45;

/** The heap that a call takes while it waits, as measured on Node 20 and rounded up. */
const CALLS = {
  read: { heapBytes: 4.5 * KIB, share: SHARES.single },
  range: { heapBytes: 10 * KIB, share: SHARES.single },
  write: { heapBytes: 8 * KIB, share: SHARES.single },
  /** The first increment of a key. */
  counter: { heapBytes: 10 * KIB, share: SHARES.single },
  /** A call that shares the write of an earlier one. */
  joined: { heapBytes: 1.5 * KIB, share: SHARES.single },
  /** An adapter's call that has not reached its client yet. */
  held: { heapBytes: 2 * KIB, share: SHARES.leading },
  step: { heapBytes: 6 * KIB, share: SHARES.step },
  rangeStep: { heapBytes: 10 * KIB, share: SHARES.step },
  transaction: { heapBytes: 12 * KIB, share: SHARES.leading },
  watch: { heapBytes: 16 * KIB, share: SHARES.leading },
  lock: { heapBytes: 24 * KIB, share: SHARES.lock },
  /** Adds its keys and values to a transaction that is counted already. */
  commit: { heapBytes: 0, share: Infinity },
  /**
   * The commit of a transaction from begin(). Such a transaction is not counted while it is idle, because it may never
   * end.
   */
  manualCommit: { heapBytes: 12 * KIB, share: Infinity },
} as const;
const KEY_HEAP_BYTES = 640;

export type CallKind = keyof typeof CALLS;

/** Calls may take these fractions of the heap, and of the process's memory, which may also hold a store. */
const HEAP_SHARE = 1 / 2;
const MEMORY_SHARE = 1 / 4;
/** On a large heap, calls may take all but this much, so that they are not refused while gigabytes are free. */
const HEAP_RESERVE_BYTES = 1024 * MIB;
/** This much is always admitted, so most programs never look up their memory limits. */
const ALWAYS_BYTES = 4 * MIB;

const REMEDY = "Await some calls before making more, or give the process more memory.";

/**
 * A transaction never settles if its function awaits a promise that never does. It is counted until its own promise is
 * garbage-collected.
 */
const ABANDONED = new FinalizationRegistry<() => void>((leave) => leave());

export interface MemoryLimits {
  readonly heapBytes: number;
  /** Includes the heap. */
  readonly memoryBytes: number;
}

/** V8's own figure includes the young generation, which can be larger than a small old one. */
function limitsOfProcess(): MemoryLimits {
  const flags = `${process.env["NODE_OPTIONS"]} ${process.execArgv.join(" ")}`;
  const oldMib = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1]) || Infinity;
  const heapBytes = IS_NODE ? Math.min(getHeapStatistics().heap_size_limit, oldMib * MIB) : Infinity;
  return { heapBytes, memoryBytes: usableMemoryBytes() };
}

interface Bound {
  readonly bytes: number;
  /** The limit that sets it, for a message. */
  readonly cause: string;
}

/** Keys and values count against the heap too, because a waiting call keeps the strings that it was given. */
function boundOf({ heapBytes, memoryBytes }: MemoryLimits): Bound {
  const ofHeap = Math.max(HEAP_SHARE * heapBytes, heapBytes - HEAP_RESERVE_BYTES);
  const ofMemory = MEMORY_SHARE * memoryBytes;
  if (ofHeap < ofMemory) return { bytes: ofHeap, cause: `a heap limit of ${Math.round(heapBytes / MIB)} MiB` };
  return { bytes: ofMemory, cause: `a memory of ${Math.round(memoryBytes / MIB)} MiB` };
}

/** A second listener on the promise would cut the caller out of stack traces, and hide an unhandled rejection. */
function countedUntilSettled<T>(call: () => Promise<T>, leave: () => void): Promise<T> {
  try {
    return call().then(
      (result) => {
        leave();
        return result;
      },
      (error: unknown) => {
        leave();
        throw error;
      },
    );
  } catch (error) {
    leave();
    throw error;
  }
}

export class Admission {
  readonly #findLimits: () => MemoryLimits;
  #foundBound: Bound | undefined;
  #count = 0;
  #bytes = 0;
  /**
   * One error is reused until a call ends. A separate error for each of a million refused calls would itself fill the
   * heap.
   */
  #refusal: ClientError | undefined;

  constructor(findLimits: () => MemoryLimits) {
    this.#findLimits = findLimits;
  }

  hasRoom(kind: CallKind): boolean {
    return this.#bytes <= ALWAYS_BYTES || this.#bytes < CALLS[kind].share * this.#bound.bytes;
  }

  /**
   * Counts a call until the returned function is called, which is idempotent. `dataBytes` is the size of its keys and
   * values. Admission depends only on earlier calls, so a single call may have any size. Throws TooManyPending.
   */
  enter(kind: CallKind, keysCount = 0, dataBytes = 0): () => void {
    if (!this.hasRoom(kind)) {
      this.#refusal ??= this.#newRefusal();
      throw this.#refusal;
    }
    let bytes = CALLS[kind].heapBytes + keysCount * KEY_HEAP_BYTES + dataBytes;
    if (bytes > ALWAYS_BYTES) bytes = Math.min(bytes, Math.floor(CALL_SHARE_MAX * this.#bound.bytes));
    let isCounted = true;
    this.#count++;
    this.#bytes += bytes;
    return () => {
      if (!isCounted) return;
      isCounted = false;
      this.#count--;
      this.#bytes -= bytes;
      this.#refusal = undefined;
    };
  }

  /** Counts a call until its promise settles. Throws TooManyPending before it returns. */
  run<T>(kind: CallKind, call: () => Promise<T>, keysCount = 0, dataBytes = 0): Promise<T> {
    return countedUntilSettled(call, this.enter(kind, keysCount, dataBytes));
  }

  /** As `run`, for a transaction that runs a function of the program. */
  runTransaction<T>(call: () => Promise<T>): Promise<T> {
    const leave = this.enter("transaction");
    const result = countedUntilSettled(call, () => {
      ABANDONED.unregister(leave);
      leave();
    });
    ABANDONED.register(result, leave, leave);
    return result;
  }

  get #bound(): Bound {
    this.#foundBound ??= boundOf(this.#findLimits());
    return this.#foundBound;
  }

  #newRefusal(): ClientError {
    const waiting = `${this.#count} calls are waiting and count as ${Math.round(this.#bytes / MIB)} MiB`;
    const text = `${waiting}, which is the most for ${this.#bound.cause}`;
    return new ClientError("RUTILE:Client:TooManyPending", text, { remedy: REMEDY });
  }
}

export const ADMISSION = new Admission(limitsOfProcess);

/** For the transactions of locks and queues, whose callers are counted. A refused renewal would lose its lease. */
export const EXEMPT = new Admission(() => ({ heapBytes: Infinity, memoryBytes: Infinity }));
