/** Finds the queues of a store by their keys, for `rutile ctl` and the dashboard. A queue without keys is not found. */
import { compareBytes, equalBytes, type KeyRange, latin1 } from "../../base/index.js";
import {
  ARRAY_KEYS,
  arrayPrefixRange,
  decodeArrayKey,
  encodeArrayKey,
  type KeyPart,
} from "../../format/codec/index.js";
import { sectionIn } from "../records/collection_sections.js";
import { pathOf, queuePlaceOf, queueRecordOf } from "../records/recognize.js";
import { withJobs } from "../txn/internal_keys.js";
import type { Transaction } from "../txn/transaction.js";
import { msOf, QueueLayout } from "./layout.js";
import type { JobState } from "./types.js";

export interface QueueSearch {
  /** Only queues whose names begin with these parts. */
  readonly prefix: readonly KeyPart[];
  readonly queuesMax: number;
  /** The search skips a first part after this many keys, and stops after `keysMax` in all. */
  readonly keysEach: number;
  readonly keysMax: number;
  /** Resumes at the `next` of an earlier search. */
  readonly from?: Uint8Array;
}

export interface FoundQueues {
  readonly names: KeyPart[][];
  /** False if a limit made the search skip keys. */
  readonly isComplete: boolean;
  /** If it is not complete: a key before which no queue is missing. */
  readonly next: Uint8Array | undefined;
}

const PAGE_KEYS = 1024;

class KeyWalk {
  readonly names = new Map<string, KeyPart[]>();
  next: Uint8Array | undefined;
  readonly #txn: Transaction;
  readonly #limits: QueueSearch;
  #keys = 0;
  #collectionKeys = 0;
  #first: { readonly range: KeyRange; keys: number } | undefined;

  constructor(txn: Transaction, limits: QueueSearch) {
    this.#txn = txn;
    this.#limits = limits;
  }

  async run({ end, start }: KeyRange): Promise<void> {
    for (let from: Uint8Array | undefined = start; from && compareBytes(from, end) < 0;)
      from = await this.#scanUntilSkip({ start: from, end });
  }

  /** Scans until a range can be skipped. Returns the key at which to resume. */
  async #scanUntilSkip(range: KeyRange): Promise<Uint8Array | undefined> {
    const { keysMax, queuesMax } = this.#limits;
    for await (const { key } of this.#txn.scan(withJobs(range), { keyOnly: true, pageSize: PAGE_KEYS })) {
      const parts = decodeArrayKey(key) ?? [];
      const found = queuePlaceOf(parts) && queueRecordOf(key, (await this.#txn.get(key)) ?? key);
      const name = found && latin1(encodeArrayKey(found.queue));
      const isBeyond = name !== undefined && !this.names.has(name) && this.names.size === queuesMax;
      if (isBeyond || this.#keys++ >= keysMax) {
        this.next ??= key;
        return undefined;
      }
      if (found && name) this.names.set(name, found.queue);
      const passed = found
        ? arrayPrefixRange([...found.queue, ...pathOf(found.section)])
        : (this.#sectionToSkip(parts) ?? this.#rangeToSkip(key, parts));
      if (passed !== undefined) return passed.end;
    }
    return undefined;
  }

  /** Returns the range of a collection's section, which has no queue. A skip discards a page, so it is seldom made. */
  #sectionToSkip(parts: readonly KeyPart[]): KeyRange | undefined {
    const isDue = sectionIn(parts) !== undefined && ++this.#collectionKeys % PAGE_KEYS === 0;
    return isDue ? arrayPrefixRange(parts.slice(0, 2)) : undefined;
  }

  /** Returns the range of the keys with the same first part, once `keysEach` of them have been read. */
  #rangeToSkip(key: Uint8Array, parts: readonly KeyPart[]): KeyRange | undefined {
    const { keysEach, prefix } = this.#limits;
    if (parts.length <= prefix.length || keysEach === Infinity) return undefined;
    const range = arrayPrefixRange(parts.slice(0, prefix.length + 1));
    if (this.#first === undefined || !equalBytes(this.#first.range.start, range.start))
      this.#first = { range, keys: 0 };
    if (++this.#first.keys < keysEach) return undefined;
    this.next ??= key;
    return range;
  }
}

/** Scans all array keys, skipping the jobs. */
export async function findQueues(txn: Transaction, limits: QueueSearch): Promise<FoundQueues> {
  const search = new KeyWalk(txn, limits);
  const { end, start } = limits.prefix.length > 0 ? arrayPrefixRange(limits.prefix) : ARRAY_KEYS;
  await search.run({ start: limits.from ?? start, end });
  return { names: [...search.names.values()], isComplete: search.next === undefined, next: search.next };
}

/**
 * Lets the stores count the keys in the range of a state, which costs the caller nothing for each job. A program's
 * records in that range count too.
 */
export function countJobKeys(
  txn: Transaction,
  name: readonly KeyPart[],
  state: Exclude<JobState, "active">,
): Promise<number> {
  const { end, start } = new QueueLayout(name).rangeOf(state, msOf(txn.startTs));
  return txn.count(withJobs({ start, end }));
}
