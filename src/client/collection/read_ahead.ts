/**
 * Lets the writes that wait for their turn in one transaction share their reads. The call that must ask a store also
 * asks for the keys of the calls behind it. Each of them keeps what was read for it, and uses it unless the transaction
 * has written the key since. So the calls still take effect one by one, and fail one by one.
 */

import { reportedElsewhere } from "../../base/index.js";
import { mapKey } from "../arguments.js";
import type { LatchedCall } from "../txn/compound_writes.js";
import type { Entry } from "../txn/expiry.js";
import type { OpenTransaction } from "../txn/open_transaction.js";
import { readEntries } from "../txn/own_reads.js";
import type { RecordChange } from "./layout.js";
import type { CollectionStore } from "./store.js";

const AHEAD_KEYS_MAX = 1024;

/** A write reads its records first, and then sometimes the entries that depend on them. */
export type ReadStage = "records" | "entries";

/** For each stage, the waiting calls for which nobody has read yet. */
type Waiting = Readonly<Record<ReadStage, Set<QueuedWrite>>>;

const WAITING = new WeakMap<OpenTransaction, Map<CollectionStore, Waiting>>();

export class QueuedWrite {
  changes: readonly RecordChange[] = [];
  /** What was read for this call, by map key. */
  readonly found = new Map<string, Entry | undefined>();
  readonly #store: CollectionStore;
  readonly #waiting: Waiting;
  #hasLeft = false;

  constructor(
    store: CollectionStore,
    open: OpenTransaction,
    changes: readonly RecordChange[] | Promise<readonly RecordChange[]>,
  ) {
    this.#store = store;
    this.#waiting = WAITING.getOrInsertComputed(open, () => new Map()).getOrInsertComputed(store, () => ({
      records: new Set(),
      entries: new Set(),
    }));
    const enter = (known: readonly RecordChange[]): void => {
      if (this.#hasLeft) return;
      this.changes = known;
      for (const calls of Object.values(this.#waiting)) calls.add(this);
    };
    if (changes instanceof Promise) changes.then(enter).catch(reportedElsewhere);
    else enter(changes);
  }

  /** Call it when the call has got its turn, or will never get it. */
  leave(): void {
    this.#hasLeft = true;
    for (const calls of Object.values(this.#waiting)) calls.delete(this);
  }

  /** Like readEntries(). `keysOf` returns what another call is likely to read at the same stage. */
  async read(
    { own, view }: LatchedCall,
    keys: readonly Uint8Array[],
    stage: ReadStage,
    keysOf: (call: QueuedWrite) => readonly Uint8Array[],
  ): Promise<(Entry | undefined)[]> {
    const unread = keys.filter((key) => !this.found.has(mapKey(key)) || own.get(key) !== undefined);
    const asked = new Map<QueuedWrite, readonly Uint8Array[]>([[this, unread]]);
    if (unread.some((key) => own.get(key) === undefined)) {
      // The first call gets here before the program has made the others.
      await Promise.resolve();
      let room = this.#store.context.parts.sizes.fit(AHEAD_KEYS_MAX);
      for (const call of this.#waiting[stage]) {
        if (call.changes.length > room) break;
        this.#waiting[stage].delete(call);
        const wanted = keysOf(call).filter((key) => !call.found.has(mapKey(key)));
        asked.set(call, wanted);
        room -= wanted.length;
      }
    }
    const distinct = new Map([...asked.values()].flat().map((key) => [mapKey(key), key]));
    const entries = distinct.size === 0 ? [] : await readEntries(view, [...distinct.values()]);
    const byName = new Map(distinct.keys().map((name, i) => [name, entries[i]]));
    for (const [call, wanted] of asked) for (const name of wanted.map(mapKey)) call.found.set(name, byName.get(name));
    return keys.map((key) => this.found.get(mapKey(key)));
  }
}
