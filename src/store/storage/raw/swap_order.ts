/**
 * Keeps raw writes from falling between the read and the write of a swap, which would undo them. A swap waits for
 * the earlier writes of its Region, and a write for the earlier swaps of its keys. So writes never wait for each
 * other, as they would under latches, and without swaps they only leave a note. Nothing waits for a later call, so
 * nothing deadlocks.
 *
 * A write that names another Region cannot matter: it is applied before the split or merge that has moved its keys,
 * or refused. Bounded like the latches, by the requests that the server admits. Keys are user keys.
 */
import { latin1 } from "../../../base/index.js";

type End = Promise<unknown>;

export class SwapOrder {
  /** The end of all writes so far, by the id of a Region with writes in flight. */
  private readonly writes = new Map<number, End>();
  /** The end of all swaps so far, by a key with swaps in flight. */
  private readonly swaps = new Map<string, End>();

  get hasSwaps(): boolean {
    return this.swaps.size > 0;
  }

  isSwapping(key: Uint8Array): boolean {
    return this.swaps.has(latin1(key));
  }

  /** Takes note of a write that has begun while none of its keys `isSwapping`. Hot path. */
  note<T>(regionId: number, written: Promise<T>): Promise<T> {
    return extend(this.writes, regionId, written);
  }

  /** Runs a write of `keys`, or of a range, in this call unless it has to wait. */
  write<T>(regionId: number, keys: readonly Uint8Array[] | "range", run: () => Promise<T>): Promise<T> {
    if (!this.hasSwaps) return this.note(regionId, run());
    const earlier = keys === "range" ? [...this.swaps.values()] : keys.map((key) => this.swaps.get(latin1(key)));
    return this.note(regionId, after(earlier, run));
  }

  /** Runs a swap, in this call unless it has to wait. */
  swap<T>(regionId: number, key: Uint8Array, run: () => Promise<T>): Promise<T> {
    const name = latin1(key);
    return extend(this.swaps, name, after([this.writes.get(regionId), this.swaps.get(name)], run));
  }
}

function after<T>(ends: readonly (End | undefined)[], run: () => Promise<T>): Promise<T> {
  const pending = ends.filter((end) => end !== undefined);
  return pending.length === 0 ? run() : Promise.all(pending).then(run);
}

/** Makes the end under `name` include `call`, and removes it once it is reached. */
function extend<K, T>(ends: Map<K, End>, name: K, call: Promise<T>): Promise<T> {
  const earlier = ends.get(name);
  const leave = (): void => {
    if (ends.get(name) === end) ends.delete(name);
  };
  const settled = () => (earlier === undefined ? leave() : earlier.then(leave));
  // Assertions: the caller gets `call` itself.
  const end: End = call.then(settled, settled);
  ends.set(name, end);
  return call;
}
