/** The way of all bulk loads into the log: in small entries, marked for the change feed, and patiently. */

import { compareBytes, type KeyRange, KIB, nextKey, ok, type Timers } from "../../../base/index.js";
import { BatchIndex, CF_PREFIX, mergeRepresentations, WriteBatchBuilder } from "../../../engine/index.js";
import {
  API_VERSION,
  type ApiVersion,
  keyModeOf,
  LOAD_BEGIN_KEY,
  LOAD_END_KEY,
  originKey,
} from "../../../format/codec/index.js";
import { NO_TIMESTAMP } from "../../../format/region/index.js";
import { type FeedGap, putGap } from "../../mvcc/index.js";
import type { RequestHeader } from "../../raftstore/index.js";
import { busyFailure, keyFailure } from "../errors.js";
import type { StorageOptions } from "../options.js";
import type { FeedGaps, GapSeries } from "../region/feed_gaps.js";
import type { KvEngine } from "../region/kv_engine.js";
import type { Changes } from "../region/span.js";
import { unlessGuarded } from "../region/txn_reach.js";
import type { UnloggedWrites } from "../region/unlogged.js";
import type { Caller, Reply } from "../request.js";

export interface LoadDeps {
  readonly kv: KvEngine;
  readonly timers: Timers;
  readonly unlogged: UnloggedWrites;
  readonly gaps: FeedGaps;
  /** The timestamps of raw writes in API V2. */
  readonly causalTs: { readonly passedTs: bigint; refresh(): Promise<boolean> };
}

/** Bytes at which a load writes what it has gathered: a few milliseconds of the event loop. */
const ENTRY_BYTES = 128 * KIB;
/** While the store is busy a load waits, so often and so long; then it fails, and is repeated. */
const BUSY_TRIES = 600;
const BUSY_WAIT_MS = 100;

function markOf(key: Uint8Array): Uint8Array {
  const batch = new WriteBatchBuilder();
  batch.delete("raft", key);
  return batch.bytes();
}

const [BEGIN, END] = [markOf(LOAD_BEGIN_KEY), markOf(LOAD_END_KEY)];

/** Whether a load brings transactional data that raw calls must stay away from, or raw pairs that could damage it. */
export type LoadGuard = "raises" | "obeys";

/** What the pieces of one load have in common. */
export interface LoadRun {
  readonly apiVersion: ApiVersion;
  readonly header: RequestHeader;
  readonly caller: Caller;
  readonly series: GapSeries;
}

/** Returns how many bytes a load may gather for one write. */
export function loadBatchBytes({ raftEntryMaxSizeBytes }: StorageOptions): number {
  return Math.min(ENTRY_BYTES, raftEntryMaxSizeBytes / 2);
}

/** Returns the least range with all versions of a batch; undefined if it has none. */
function versionedKeysOf(records: Uint8Array, apiVersion: ApiVersion): KeyRange | undefined {
  let first: Uint8Array | undefined;
  let last: Uint8Array | undefined;
  const note = (at: number, end: number): void => {
    const key = originKey(records.subarray(at + 1, end));
    const isRaw =
      records[at] === CF_PREFIX.default && apiVersion === API_VERSION.V2 && keyModeOf(apiVersion, key) === "raw";
    if (!isRaw && records[at] !== CF_PREFIX.write) return;
    if (first === undefined || compareBytes(key, first) < 0) first = key;
    if (last === undefined || compareBytes(key, last) > 0) last = key;
  };
  BatchIndex.of(records).visit({ put: note, delete: note, deleteRange: () => {} });
  return first && last && { start: first, end: nextKey(last) };
}

/** Returns the changes of a log entry: the records between their marks, and the gap that they leave in the feed. */
function changesOf(records: Uint8Array, gap: FeedGap | undefined): Changes {
  const note = new WriteBatchBuilder();
  if (gap !== undefined) putGap(note, gap);
  const data = mergeRepresentations([BEGIN, records, END, note.bytes()]);
  return { index: () => BatchIndex.of(data), sizeBytes: data.length, bytes: () => data };
}

/**
 * Replicates a write batch, and resolves when it is applied. Its keys were checked with the version in the
 * header, so they are in the region if that version still holds.
 */
export async function writeLoad(
  { gaps, kv, timers, unlogged }: LoadDeps,
  { apiVersion, caller, header, series }: LoadRun,
  records: Uint8Array,
  guard?: LoadGuard,
): Promise<Reply<void>> {
  // A copy, because the write may begin after the caller has reused its buffer.
  const own = new Uint8Array(records);
  const keys = versionedKeysOf(own, apiVersion);
  const attempt = async (): Promise<Reply<void>> => {
    const peer = kv.check(header);
    if (!peer.ok) return peer;
    const kind = { frees: false, isGuarded: guard === "raises" };
    const write = async (gap?: FeedGap): Promise<Reply<void>> => {
      const propose = () => kv.write(peer.value, header, changesOf(own, gap), kind);
      return guard === "obeys" ? unlessGuarded(kv, header, propose) : propose();
    };
    return keys === undefined ? write() : gaps.around({ keys, peer: peer.value, series }, write);
  };
  for (let tries = 1; ; tries++) {
    const reply = await unlogged.guard(attempt);
    const isBusy = !reply.ok && reply.error.type === "region" && reply.error.error.kind === "serverIsBusy";
    if (!isBusy || tries === BUSY_TRIES || caller.cancelled) return reply;
    await new Promise<void>((resolve) => void timers.after(BUSY_WAIT_MS, resolve));
  }
}

/**
 * Makes later raw writes of API V2 get timestamps above a version that is loaded. The store takes its
 * timestamps from PD in batches, so its next one can be older than a backup. A put with it would be
 * acknowledged, and stay hidden below the restored version.
 */
export async function passRawTs({ causalTs }: LoadDeps, ts: bigint): Promise<Reply<void>> {
  if (ts <= causalTs.passedTs) return ok(undefined);
  if (!(await causalTs.refresh())) return busyFailure(NO_TIMESTAMP);
  if (ts <= causalTs.passedTs) return ok(undefined);
  return keyFailure(
    `a raw pair has the timestamp ${ts}, which is ahead of PD's clock, so it would hide later writes; ` +
      "move the clock there with POST /pd/api/v1/admin/reset-ts",
  );
}
