/**
 * What past revisions changed: reads of the past undo it, watches replay it. Bounded: the oldest
 * revisions are compacted, as clients may do themselves.
 */
import { assert, compareBytes, EMPTY_BYTES, lowerBound, MIB } from "../../base/index.js";
import { etcdserverpb, fromBigInt, mvccpb } from "../../format/pb/index.js";
import { decodeValue, loadU64, u64Bytes } from "./endpoint/value.js";
import { type EtcdEntry, entryOf, pairOf } from "./etcd_entry.js";
import type { Kv, KvChange } from "./kv.js";

/** PERSISTED: the events of a revision, under its number in 16 hex digits. */
const REVISION_PREFIX = "/rutile/etcd/event/";
const COMPACTED_PATH = "/rutile/etcd/compacted";
/** An empty store has this revision, and no events lead to it. */
const FIRST_REVISION = 1n;

export interface EtcdEvent {
  readonly key: Uint8Array;
  /** undefined = the key was deleted. */
  readonly entry: EtcdEntry | undefined;
  readonly old: EtcdEntry | undefined;
}

export interface EtcdRevision {
  readonly revision: bigint;
  readonly events: readonly EtcdEvent[];
  readonly bytes: number;
}

/** How much of the past is kept. */
export interface HistoryLimits {
  readonly revisionsMax: number;
  readonly bytesMax: number;
}

export const HISTORY_LIMITS: HistoryLimits = { revisionsMax: 10_000, bytesMax: 32 * MIB };

const pathOf = (revision: bigint): string => REVISION_PREFIX + revision.toString(16).padStart(16, "0");

export class EtcdHistory {
  /** Invariant: in order, none left out, the last one is that of the store. */
  private revisions: EtcdRevision[] = [];
  private bytes = 0;
  private _compacted: bigint;
  /** Events on disk that do not lead to the present; the next write removes them. */
  private readonly obsolete: string[] = [];

  /** Loads the past of a store that is at `revision`. */
  constructor(
    kv: Kv,
    private revision: bigint,
    private readonly limits: HistoryLimits = HISTORY_LIMITS,
  ) {
    this._compacted = loadU64(kv, COMPACTED_PATH) ?? 0n;
    kv.loadPrefix(REVISION_PREFIX, (path, value) => {
      const number = BigInt(`0x${path.slice(REVISION_PREFIX.length)}`);
      const last = this.revisions.at(-1)?.revision;
      if (last !== undefined && last + 1n !== number) this.forget();
      this.push({ revision: number, events: decodedEvents(path, value), bytes: value.length });
    });
    // A version that keeps no history has written here: before the first event, in a gap that the
    // loop above has met, or after the last event.
    if (this.revisions.at(-1)?.revision !== revision) this.forget();
    const readable = this.oldestKnown - 1n;
    if (readable > FIRST_REVISION && readable > this._compacted) this._compacted = readable;
  }

  /** The oldest revision that can be read; 0 while nothing is compacted. */
  get compacted(): bigint {
    return this._compacted;
  }

  /** The oldest revision whose changes are known: no watch can begin before it. */
  get oldestKnown(): bigint {
    return this.revisions[0]?.revision ?? this.revision + 1n;
  }

  /** Returns whether nothing is left out from `from` on. */
  isKnownSince(from: bigint): boolean {
    const { oldestKnown } = this;
    return from >= oldestKnown || oldestKnown === FIRST_REVISION + 1n;
  }

  /** Adds a revision; returns what must be written. */
  add(revision: bigint, events: readonly EtcdEvent[]): KvChange[] {
    assert(this.revision + 1n === revision, "no revision is left out");
    this.revision = revision;
    const value = encodedEvents(events, revision);
    this.push({ revision, events, bytes: value.length });
    const { revisionsMax, bytesMax } = this.limits;
    let dropped = 0;
    let { bytes } = this;
    while (
      dropped < this.revisions.length - 1 &&
      (bytes > bytesMax || this.revisions.length - dropped > revisionsMax)
    ) {
      bytes -= this.revisions[dropped++]?.bytes as number;
    }
    const changes: KvChange[] = [{ key: pathOf(revision), value }, ...this.cleanUp()];
    return dropped === 0 ? changes : [...changes, ...this.compact(this.oldestKnown + BigInt(dropped))];
  }

  /** Forgets what led to revisions before this one; returns what must be written. */
  compact(revision: bigint): KvChange[] {
    assert(revision <= this.revision, "only the past is compacted");
    const kept = lowerBound(this.revisions, (each) => each.revision < revision);
    const gone = this.revisions.splice(0, kept);
    for (const { bytes } of gone) this.bytes -= bytes;
    this._compacted = revision;
    const removed = gone.map((each) => ({ key: pathOf(each.revision), value: undefined }));
    return [...removed, { key: COMPACTED_PATH, value: u64Bytes(revision) }];
  }

  /** Goes on at a far later revision, with all before it compacted; returns what must be written. */
  skipTo(revision: bigint): KvChange[] {
    assert(revision > this.revision, "revisions never go back");
    this.revision = revision;
    return this.compact(revision);
  }

  /** Returns the known revisions from `from` on. */
  since(from: bigint): readonly EtcdRevision[] {
    return this.revisions.slice(lowerBound(this.revisions, (each) => each.revision < from));
  }

  /** Returns a range as it was at a revision, from what it is. */
  undone(current: readonly EtcdEntry[], revision: bigint, isInside: (key: Uint8Array) => boolean): EtcdEntry[] {
    const entries = [...current];
    for (const { events } of this.since(revision + 1n).toReversed()) {
      for (const { key, old } of events.toReversed()) {
        if (!isInside(key)) continue;
        const at = lowerBound(entries, (entry) => compareBytes(entry.key, key) < 0);
        const found = entries[at];
        const isThere = found !== undefined && compareBytes(found.key, key) === 0;
        entries.splice(at, isThere ? 1 : 0, ...(old === undefined ? [] : [old]));
      }
    }
    return entries;
  }

  private push(revision: EtcdRevision): void {
    this.revisions.push(revision);
    this.bytes += revision.bytes;
  }

  /** Begins anew: a gap follows what is known. */
  private forget(): void {
    for (const { revision } of this.revisions) this.obsolete.push(pathOf(revision));
    this.revisions = [];
    this.bytes = 0;
  }

  private cleanUp(): KvChange[] {
    return this.obsolete.splice(0).map((key) => ({ key, value: undefined }));
  }
}

const { EventType } = mvccpb.Event;

/** Returns an event of `revision` as etcd sends it; with the old entry only if `withOld`. */
export function eventToPb({ key, entry, old }: EtcdEvent, revision: bigint, withOld: boolean): mvccpb.IEvent {
  return {
    type: entry === undefined ? EventType.DELETE : EventType.PUT,
    // Clients resume after the revision of the last event that they got, which may be a delete.
    kv: entry === undefined ? { key, modRevision: fromBigInt(revision) } : pairOf(entry),
    ...(withOld && old !== undefined && { prevKv: pairOf(old) }),
  };
}

function encodedEvents(events: readonly EtcdEvent[], revision: bigint): Uint8Array {
  const pbs = events.map((event) => eventToPb(event, revision, true));
  return etcdserverpb.WatchResponse.encode({ events: pbs }).finish();
}

function decodedEvents(path: string, bytes: Uint8Array): EtcdEvent[] {
  return decodeValue(path, bytes, (value) =>
    etcdserverpb.WatchResponse.decode(value).events.map(({ type, kv, prevKv }) => {
      const entry = type === EventType.DELETE || kv === null ? undefined : entryOf(kv);
      return {
        key: kv?.key ?? EMPTY_BYTES,
        entry,
        old: prevKv === null ? undefined : entryOf(prevKv),
      };
    }),
  );
}
