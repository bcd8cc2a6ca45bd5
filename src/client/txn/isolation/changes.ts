/**
 * Finds what has changed between two timestamps, by reading at both. A change that was undone in between, such as a key
 * that was added and then deleted, may go unnoticed.
 */

import { compareBytes, equalBytes } from "../../../base/index.js";
import { hasExpired } from "../../../format/codec/index.js";
import { toBigInt } from "../../../format/pb/index.js";
import { mapKey } from "../../arguments.js";
import type { KeyMode, WireRange } from "../../key_mode.js";
import { SCAN_PAGE_DEFAULT } from "../../options/client.js";
import type { Backoffer } from "../../region/backoff.js";
import { type IsHidden, withoutHidden } from "../../region/hidden_keys.js";
import { type PagePair, scanForward } from "../../region/scan.js";
import { WriteConflictError } from "../errors.js";
import type { SnapshotReader } from "../snapshot_reader.js";

/** The keys that are compared at a time. Both values of each are in memory together. */
const KEYS_AT_ONCE = 64;

export interface TwoTimes {
  readonly earlier: SnapshotReader;
  readonly later: SnapshotReader;
  readonly mode: KeyMode;
  /** Called between the parts of a long comparison, with the number of keys in the last part. */
  readonly onProgress?: (keys: number) => void;
}

type Version = Omit<PagePair, "key">;

/** Values are compared too, because not every response includes commit_ts. */
function isSame(a: Version | undefined, b: Version | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  const [first, second] = [toBigInt(a.commitTs ?? 0), toBigInt(b.commitTs ?? 0)];
  return (
    (first === second || first === 0n || second === 0n) &&
    toBigInt(a.expiresTs ?? 0) === toBigInt(b.expiresTs ?? 0) &&
    equalBytes(a.value, b.value)
  );
}

/** Throws WriteConflict if a key was written, was deleted or has expired. A hidden value counts as none. */
export async function checkKeys(
  keys: readonly Uint8Array[],
  times: TwoTimes,
  op: Backoffer,
  isHidden?: IsHidden,
): Promise<void> {
  for (let at = 0; at < keys.length; at += KEYS_AT_ONCE) {
    if (at > 0) times.onProgress?.(KEYS_AT_ONCE);
    const part = keys.slice(at, at + KEYS_AT_ONCE);
    const [before, after] = await Promise.all([
      times.earlier.versions(part, op.fork()),
      times.later.versions(part, op.fork()),
    ]);
    for (const key of part) {
      const [was, is] = [before, after]
        .map((found) => found.get(mapKey(key)))
        .map((version) => (version && isHidden?.(key, version.value) ? undefined : version));
      if (!isSame(was, is)) throw conflictOf(key, was, is, times);
    }
  }
}

/** Like checkKeys(), for all keys of a range, including keys that were inserted into it. */
export async function checkRange(range: WireRange, times: TwoTimes, op: Backoffer, isHidden?: IsHidden): Promise<void> {
  const plan = { range, limit: Infinity, pageSize: SCAN_PAGE_DEFAULT, keyOnly: false };
  const scan = (reader: SnapshotReader) =>
    scanForward(
      plan,
      withoutHidden(() => reader.scanDeps(false, false, () => op.fork(), { needExpiry: true }), false, isHidden),
    );
  const [earlier, later] = [scan(times.earlier), scan(times.later)];
  for (let count = 1; ; count++) {
    if (count % KEYS_AT_ONCE === 0) times.onProgress?.(KEYS_AT_ONCE);
    const steps = await Promise.all([earlier.next(), later.next()]);
    const [before, after] = steps.map((step) => (step.done ? undefined : step.value));
    const order = before && after ? compareBytes(before.key, after.key) : 0;
    const first = order > 0 ? after : (before ?? after);
    if (first === undefined) return;
    const [was, is] = [order > 0 ? undefined : before, order < 0 ? undefined : after];
    if (!isSame(was, is)) throw conflictOf(first.key, was, is, times);
  }
}

function conflictOf(key: Uint8Array, was: Version | undefined, is: Version | undefined, times: TwoTimes): Error {
  const isGone = is === undefined && hasExpired({ expiresTs: toBigInt(was?.expiresTs ?? 0) }, times.later.ts);
  return isGone ? new ExpiredRead(key, times.mode) : changed(key, is, times.mode);
}

/** The one conflict that no lock prevents. */
export class ExpiredRead extends WriteConflictError {
  constructor(key: Uint8Array, mode: KeyMode) {
    super(mode.fromWire(key), 0n, 0n, "expired since this transaction read it");
  }
}

/** Returns the conflict error for a key. `now` is its current version, if known. */
export function changed(
  key: Uint8Array,
  now: Pick<Version, "commitTs"> | undefined,
  mode: KeyMode,
): WriteConflictError {
  const reason = "changed since this transaction read it";
  return new WriteConflictError(mode.fromWire(key), 0n, toBigInt(now?.commitTs ?? 0), reason);
}
