/**
 * Lets one command of our own client work on several Regions that this store leads. Its context names one of them, and
 * the store finds the others. They are fixed with their epochs, so the command is refused if one of them changes.
 */

import { assert, compareBytes, compareParts, keyInRange, lowerBound } from "../../../base/index.js";
import { MVCC_PREFIX_BYTES, TS_BYTES, WRITE_BATCH_HEADER } from "../../../base/kernel/index.js";
import { BatchIndex, CF_PREFIX, pickRecords, type WriteBatch } from "../../../engine/index.js";
import type { Region } from "../../../format/region/index.js";
import type { ReadDelegate, RegionRouter, RequestHeader } from "../../raftstore/index.js";

/** The Regions of a command's keys, in key order. */
export type RegionSpan = readonly SpanPart[];

export interface SpanPart {
  readonly peer: ReadDelegate;
  readonly startKey: Uint8Array;
  /** With the term in which the peer has led when the command came. */
  readonly header: RequestHeader;
  readonly term: bigint;
}

export class SpanFinder {
  /** The state of the router for which `leaders` was built. */
  private seen: readonly ReadDelegate[] | undefined;
  /** By start key. */
  private leaders: readonly SpanPart[] = [];

  constructor(private readonly router: RegionRouter) {}

  /** Returns undefined unless this store leads the Regions of all keys. Hot path. */
  spanOf(keys: readonly Uint8Array[]): RegionSpan | undefined {
    this.refresh();
    const { leaders } = this;
    const found = new Set<number>();
    let last: Region | undefined;
    for (const key of keys) {
      if (last !== undefined && keyInRange(key, last.startKey, last.endKey)) continue;
      const at = partOf(leaders, key, 0, key.length);
      last = leaders[at]?.peer.region;
      if (last === undefined || !keyInRange(key, last.startKey, last.endKey)) return undefined;
      found.add(at);
    }
    return [...found].sort((a, b) => a - b).map((at) => leaders[at] as SpanPart);
  }

  private refresh(): void {
    const peers = this.router.delegates();
    if (peers === this.seen) return;
    this.seen = peers;
    this.leaders = peers
      .filter(({ isLeader }) => isLeader)
      .map((peer) => ({
        peer,
        term: peer.term,
        startKey: peer.region.startKey,
        header: headerInTerm(peer),
      }))
      .sort((a, b) => compareBytes(a.startKey, b.startKey));
  }
}

/** Returns the header of a write that a peer takes only in its present term and epoch. */
export function headerInTerm({ region, self, term }: ReadDelegate): RequestHeader {
  const { confVer, id: regionId, version } = region;
  return { regionId, confVer, version, peerId: self.id, storeId: self.storeId, term };
}

/** Returns the index of the last part that starts at or before the key `bytes[at, end)`; -1 if there is none. */
export function partOf(span: RegionSpan, bytes: Uint8Array, at: number, end: number): number {
  return lowerBound(span, ({ startKey }) => compareParts(startKey, 0, startKey.length, bytes, at, end, 0) <= 0) - 1;
}

/** The changes that a write makes. */
export type Changes = Pick<WriteBatch, "bytes" | "index" | "sizeBytes">;

/** The changes of one Region. */
export interface PartChanges {
  readonly part: SpanPart;
  readonly changes: Changes;
}

/** Divides the records of a transaction among the Regions that they concern. Hot path. */
export function splitChanges(span: RegionSpan, changes: Changes): PartChanges[] {
  const bytes = changes.bytes();
  /** For each part: where its records begin and end, alternately. */
  const places = span.map((): number[] => []);
  let recordAt = WRITE_BATCH_HEADER;
  const add = (keyAt: number, keyEnd: number, _valueAt?: number, recordEnd = keyEnd): void => {
    const end = bytes[keyAt] === CF_PREFIX.lock ? keyEnd : keyEnd - TS_BYTES;
    (places[partOf(span, bytes, keyAt + MVCC_PREFIX_BYTES, end)] as number[]).push(recordAt, recordEnd);
    recordAt = recordEnd;
  };
  changes.index().visit({
    put: add,
    delete: add,
    deleteRange: () => assert(false, "a transaction deletes no range"),
  });
  return span.flatMap((part, i) => {
    if (places[i]?.length === 0) return [];
    const own = pickRecords(bytes, places[i] as number[]);
    return {
      part,
      changes: { sizeBytes: own.length, bytes: () => own, index: () => BatchIndex.of(own) },
    };
  });
}
