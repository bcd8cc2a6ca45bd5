/** Counts the conflicts and waits of each key, for the operator who asks why transactions are slow. */
import { type Clock, latin1 } from "../../../base/index.js";

/** A key is forgotten when nobody has contended for it for so long. */
const QUIET_MS = 10 * 60_000;
/** Beyond so many keys, the half with the lowest counts is forgotten. */
const KEYS_MAX = 512;

export interface ContendedKey {
  /** A user key. */
  readonly key: Uint8Array;
  /** Commits and lock requests that have met a newer version. */
  conflicts: number;
  /** Requests that have queued for a lock. */
  waits: number;
  lastMs: number;
}

export class ContendedKeys {
  private keys = new Map<string, ContendedKey>();

  constructor(private readonly clock: Pick<Clock, "turnMs">) {}

  note(key: Uint8Array, what: "conflicts" | "waits"): void {
    const [name, nowMs] = [latin1(key), this.clock.turnMs()];
    let counts = this.keys.get(name);
    if (counts === undefined || nowMs - counts.lastMs > QUIET_MS) {
      if (this.keys.size >= KEYS_MAX) this.keys = new Map(this.top(KEYS_MAX / 2).map((it) => [latin1(it.key), it]));
      counts = { key: new Uint8Array(key), conflicts: 0, waits: 0, lastMs: nowMs };
      this.keys.set(name, counts);
    }
    counts[what]++;
    counts.lastMs = nowMs;
  }

  /** Returns the most contended keys, in that order. */
  top(count: number): ContendedKey[] {
    const nowMs = this.clock.turnMs();
    return [...this.keys.values()]
      .filter(({ lastMs }) => nowMs - lastMs <= QUIET_MS)
      .sort((a, b) => b.conflicts + b.waits - a.conflicts - a.waits)
      .slice(0, count);
  }
}
