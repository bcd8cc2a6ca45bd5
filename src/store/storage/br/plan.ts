/** Which regions of this store a backup reads, and which range of each. Pure. */
import { compareBytes, type KeyRange, lowerBound } from "../../../base/index.js";
import { keyFromRaw, userKeyFrom } from "../../../format/codec/index.js";
import type { Region } from "../../../format/region/index.js";
import type { ReadDelegate } from "../../raftstore/index.js";

/** A range of user keys, and the peer whose region held it when the plan was made. */
export interface BackupTask {
  readonly peer: ReadDelegate;
  /** It moves past each piece that is reported. */
  start: Uint8Array;
  readonly end: Uint8Array;
}

/** Returns a range of user keys as regions store it. Only the raw keys of API V1 are not encoded. */
export function storedRangeOf({ end, start }: KeyRange, isEncoded: boolean): KeyRange {
  const stored = (key: Uint8Array): Uint8Array => (isEncoded && key.length > 0 ? keyFromRaw(key) : key);
  return { start: stored(start), end: stored(end) };
}

/** Returns the part of a range of user keys that lies in a region, or undefined if there is none. */
export function partIn(region: Region, range: KeyRange, isEncoded: boolean): KeyRange | undefined {
  const { endKey, startKey } = region;
  const [low, high] = isEncoded ? [userKeyFrom(startKey), userKeyFrom(endKey)] : [startKey, endKey];
  // A region can end below the first encoded key, and an empty end would mean the opposite.
  if (high.length === 0 && endKey.length > 0) return undefined;
  const start = compareBytes(low, range.start) > 0 ? low : range.start;
  const isCut = high.length > 0 && (range.end.length === 0 || compareBytes(high, range.end) < 0);
  const end = isCut ? high : range.end;
  return end.length > 0 && compareBytes(start, end) >= 0 ? undefined : { start, end };
}

/** Returns the tasks for a range, in the order of their keys. `peers` are in that order too. */
export function tasksOf(peers: readonly ReadDelegate[], range: KeyRange, isEncoded: boolean): BackupTask[] {
  const { end, start } = storedRangeOf(range, isEncoded);
  const after = lowerBound(peers, ({ region }) => compareBytes(region.startKey, start) <= 0);
  const tasks: BackupTask[] = [];
  for (let at = Math.max(0, after - 1); at < peers.length; at++) {
    const peer = peers[at] as ReadDelegate;
    if (end.length > 0 && compareBytes(peer.region.startKey, end) >= 0) break;
    const part = partIn(peer.region, range, isEncoded);
    if (part !== undefined) tasks.push({ peer, ...part });
  }
  return tasks;
}
