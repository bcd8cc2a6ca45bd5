/** Reads in one go what the rules of commands will read first of their keys. Hot path. */

import { rethrowAssertion } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import { raiseAssertion } from "../../../base/timers/index.js";
import { attempt, MADE_UP, Miss, unlessMadeUp } from "../../../engine/index.js";
import { LockProbe, type PrefetchedKeys, prefetchKeys } from "../../mvcc/index.js";
import type { TxnCommandKind } from "../../txn/index.js";
import type { TxnSnapshot } from "./snapshot.js";
import type { Member } from "./task.js";

/**
 * For fewer locks, one read for all costs as much as separate reads. A seek gains even alone: the
 * range cache answers more seeks of a block than of a cursor.
 */
const LOCKS_MIN = 2;

export class Prefetch {
  private readonly lockProbe = new LockProbe();

  constructor(private readonly kernels: Kernels) {}

  /** Gives the snapshot the records that its members will read first, and a way to ask for more. Or misses. */
  read<K extends TxnCommandKind>(snapshot: TxnSnapshot, members: readonly Member<K>[]): Miss | undefined {
    const sought: Uint8Array[] = [];
    const locked: Uint8Array[] = [];
    for (const { task } of members) {
      const seeks = task.command.seeksNewest?.(task.request) === true;
      for (const key of task.keys) (seeks ? sought : locked).push(key);
    }
    if (sought.length === 0 && locked.length < LOCKS_MIN) return undefined;
    let found: (PrefetchedKeys | undefined)[] | Miss = [];
    try {
      found = attempt(snapshot, () => [this.readKeys(snapshot, sought, true), this.readKeys(snapshot, locked, false)]);
    } catch (error) {
      // Outside of the attempt, which discards what its made-up answers have caused.
      raiseAssertion(error);
    }
    if (found instanceof Miss) return found;
    const [newest, locks] = found;
    let asked: PrefetchedKeys | undefined;
    snapshot.prefetched = {
      of: (key) => asked?.of(key) ?? newest?.of(key) ?? locks?.of(key),
      readNewest: (keys) => {
        const read = unlessMadeUp(snapshot, () => this.readKeys(snapshot, keys, true));
        asked = read === MADE_UP ? undefined : read;
      },
    };
    return undefined;
  }

  private readKeys(
    snapshot: TxnSnapshot,
    keys: readonly Uint8Array[],
    withNewest: boolean,
  ): PrefetchedKeys | undefined {
    if (keys.length === 0) return undefined;
    try {
      return prefetchKeys(this.kernels, snapshot, keys, withNewest, this.lockProbe);
    } catch (error) {
      rethrowAssertion(error);
      // Damaged data: the command that needs it meets it again, and fails alone.
      return undefined;
    }
  }
}
