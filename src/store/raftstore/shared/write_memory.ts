/**
 * What a store remembers of the ids of raw writes, so that a client that has got no answer need not
 * guess. The client closes its attempt with an entry in the log. When that is applied, the attempt has
 * been applied before it or never will be, because a leader proposes no closed attempt.
 *
 * All of it is in memory, and only leaders decide by it: replicas apply the same entries whatever they
 * remember. Hot path.
 */
import { type Clock, EMPTY_BYTES, keyInRange, latin1 } from "../../../base/index.js";
import {
  type KeySpan,
  type RegionEpoch,
  spansOverlap,
  WRITE_ID_BYTES,
  WRITE_SERIES_BYTES,
  WRITE_SERIES_IDS,
  type WriteFate,
} from "../../../format/region/index.js";

/** Series in a generation, of which two are kept: up to 8 million writes in about 8 MB. */
export const SERIES_MAX = 16_384;
/** Beyond so many, the oldest closed attempt is forgotten. */
export const CLOSED_MAX = 16_384;
/** Longer than TCP tries to deliver a request. */
export const CLOSED_MS = 20 * 60_000;
/** Beyond so many, the oldest snapshot counts for all keys. */
const SNAPSHOTS_MAX = 64;

/** For each series, a bit for each number. */
type Generation = Map<string, Uint8Array>;

function wordAt(ids: Uint8Array, at: number): number {
  return (ids[at] as number) | ((ids[at + 1] as number) << 8);
}

function seriesAt(ids: Uint8Array, at: number): string {
  return String.fromCharCode(wordAt(ids, at), wordAt(ids, at + 2), wordAt(ids, at + 4), wordAt(ids, at + 6));
}

function isSameSeries(ids: Uint8Array, a: number, b: number): boolean {
  for (let i = 0; i < WRITE_SERIES_BYTES; i++) if (ids[a + i] !== ids[b + i]) return false;
  return true;
}

/** Parameters named `ids` hold any number of ids, one after the other. */
export class WriteMemory {
  private young: Generation = new Map();
  private old: Generation = new Map();
  private youngSinceMs: number;
  /** Every id that was applied after this time is remembered, unless it came in a snapshot. */
  private completeSinceMs: number;
  private readonly snapshots: { readonly span: KeySpan & RegionEpoch; readonly atMs: number }[] = [];
  /** When each closed attempt is forgotten, the earliest first. */
  private readonly closed = new Map<string, number>();

  constructor(
    private readonly clock: Pick<Clock, "monotonicMs">,
    startMs: number,
  ) {
    this.youngSinceMs = startMs;
    this.completeSinceMs = startMs;
  }

  onApplied(ids: Uint8Array): void {
    let bits = EMPTY_BYTES;
    for (let at = 0; at < ids.length; at += WRITE_ID_BYTES) {
      if (at === 0 || !isSameSeries(ids, at, at - WRITE_ID_BYTES)) {
        bits = this.bitsOf(seriesAt(ids, at));
      }
      const number = ids[at + WRITE_SERIES_BYTES] as number;
      bits[number >>> 3] = (bits[number >>> 3] as number) | (1 << (number & 7));
    }
  }

  /** Notes writes whose ids are lost, because a version before 0.7.0 has left them in the log. */
  onIdsDropped(): void {
    this.completeSinceMs = this.clock.monotonicMs();
  }

  /** A snapshot brings writes without their ids. */
  onSnapshot({ confVer, endKey, startKey, version }: KeySpan & RegionEpoch, atMs: number): void {
    this.snapshots.push({ span: { startKey, endKey, confVer, version }, atMs });
    if (this.snapshots.length > SNAPSHOTS_MAX) this.forgetUpTo(this.snapshots.shift()?.atMs ?? 0);
  }

  /** Returns what has become of an attempt on `key` in `span`, after the entry that closes it was applied. */
  fateOf(id: Uint8Array, span: KeySpan, key: Uint8Array): WriteFate {
    const series = seriesAt(id, 0);
    const number = id[WRITE_SERIES_BYTES] as number;
    const has = (generation: Generation): boolean =>
      ((generation.get(series)?.[number >>> 3] ?? 0) & (1 << (number & 7))) !== 0;
    const snapshotsMs = this.snapshots.filter((snapshot) => spansOverlap(snapshot.span, span)).map(({ atMs }) => atMs);
    const sinceMs = Math.max(this.completeSinceMs, ...snapshotsMs);
    const knownMs = Math.floor(this.clock.monotonicMs() - sinceMs);
    // An attempt whose sender knew a later epoch stands behind this snapshot in the log, however soon it was sent.
    const last = this.snapshots.findLast(({ span }) => keyInRange(key, span.startKey, span.endKey));
    const knownAfter = last !== undefined && last.atMs > this.completeSinceMs ? last.span : undefined;
    return { isApplied: has(this.young) || has(this.old), knownMs, knownAfter };
  }

  /** Needs no commit: whoever asks for it has given these attempts up. */
  close(ids: Uint8Array): void {
    const { closed } = this;
    for (let at = 0; at + WRITE_ID_BYTES <= ids.length; at += WRITE_ID_BYTES) {
      const name = nameAt(ids, at);
      if (!closed.has(name)) closed.set(name, this.clock.monotonicMs() + CLOSED_MS);
    }
    this.forgetClosed();
  }

  isAnyClosed(ids: Uint8Array): boolean {
    this.forgetClosed();
    if (this.closed.size === 0) return false;
    for (let at = 0; at < ids.length; at += WRITE_ID_BYTES) {
      if (this.closed.has(nameAt(ids, at))) return true;
    }
    return false;
  }

  /** Returns the closed attempts, for a replica that gets a snapshot in place of their entries. */
  closedIds(): Uint8Array {
    this.forgetClosed();
    return Buffer.from([...this.closed.keys()].join(""), "latin1");
  }

  private forgetClosed(): void {
    const { clock, closed } = this;
    for (const [name, untilMs] of closed) {
      if (closed.size <= CLOSED_MAX && untilMs > clock.monotonicMs()) return;
      closed.delete(name);
    }
  }

  private bitsOf(series: string): Uint8Array {
    const known = this.young.get(series);
    if (known !== undefined) return known;
    if (this.young.size === SERIES_MAX) {
      this.forgetUpTo(this.youngSinceMs);
      this.youngSinceMs = this.clock.monotonicMs();
      this.old = this.young;
      this.young = new Map();
    }
    const bits = new Uint8Array(WRITE_SERIES_IDS / 8);
    this.young.set(series, bits);
    return bits;
  }

  private forgetUpTo(ms: number): void {
    this.completeSinceMs = Math.max(this.completeSinceMs, ms);
  }
}

function nameAt(ids: Uint8Array, at: number): string {
  return latin1(ids.subarray(at, at + WRITE_ID_BYTES));
}
