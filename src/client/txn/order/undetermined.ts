/**
 * The writes that have ended in CommitUndetermined. Their requests may still be in flight, so a later write of the
 * client first fences the keys that it shares with them (lock/fence.ts).
 *
 * A late prewrite conflicts with any later commit of its key. That is not enough in two cases. A direct write is
 * blind: it ignores newer versions. And a single call may depend on a key without writing it, as deleteRange does on
 * a key that it does not find.
 *
 * Invariant: when a single write begins, or a commit after a blind write, no earlier write of its keys can take effect.
 */
import { keyInRange } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import type { Backoffer } from "../../region/backoff.js";
import type { KeySpan } from "./latches.js";

/** Above so many keys, each write first fences the oldest ones, and fails if it cannot. */
const UNDETERMINED_KEYS_MAX = 65_536;

type Fence = (startTs: bigint, keys: readonly Uint8Array[], op: Backoffer) => Promise<unknown>;

interface WrittenKey {
  readonly key: Uint8Array;
  readonly startTs: bigint;
  readonly isBlind: boolean;
}

export class UndeterminedWrites {
  readonly #fence: Fence;
  /** Oldest first. */
  readonly #all = new Set<WrittenKey>();
  readonly #byKey = new Map<string, Set<WrittenKey>>();

  constructor(fence: Fence) {
    this.#fence = fence;
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  add(startTs: bigint, keys: readonly Uint8Array[], isBlind: boolean): void {
    for (const key of keys) {
      const [name, written] = [mapKey(key), { key, startTs, isBlind }];
      this.#all.add(written);
      this.#byKey.set(name, (this.#byKey.get(name) ?? new Set()).add(written));
    }
  }

  /** Returns undefined if there is nothing to fence. If `op` ends first, it rejects, and keeps the keys. */
  fence(span: KeySpan, which: "all" | "blind", op: Backoffer): Promise<void> | undefined {
    if (this.isEmpty) return undefined;
    const due = new Set(this.#within(span).filter(({ isBlind }) => isBlind || which === "all"));
    for (const oldest of this.#all) {
      if (this.#all.size - due.size <= UNDETERMINED_KEYS_MAX) break;
      due.add(oldest);
    }
    return due.size === 0 ? undefined : this.#fenceAll(due, op);
  }

  #within(span: KeySpan): WrittenKey[] {
    if ("start" in span) return [...this.#all].filter(({ key }) => keyInRange(key, span.start, span.end));
    return span.flatMap((key) => [...(this.#byKey.get(mapKey(key)) ?? [])]);
  }

  async #fenceAll(due: Iterable<WrittenKey>, op: Backoffer): Promise<void> {
    const writes = new Map<bigint, Set<WrittenKey>>();
    for (const each of due) writes.set(each.startTs, (writes.get(each.startTs) ?? new Set()).add(each));
    for (const [startTs, written] of writes) {
      const keys = Array.from(written, ({ key }) => key);
      await this.#fence(startTs, keys, op.fork());
      for (const each of written) this.#forget(each);
    }
  }

  #forget(written: WrittenKey): void {
    const name = mapKey(written.key);
    const ofKey = this.#byKey.get(name);
    this.#all.delete(written);
    if (ofKey?.delete(written) && ofKey.size === 0) this.#byKey.delete(name);
  }
}
