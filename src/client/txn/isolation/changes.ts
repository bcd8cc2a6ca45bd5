/** Finds what has changed between two timestamps, by reading at both. */
import { equalBytes } from "../../../base/index.js";
import { toBigInt } from "../../../pb/index.js";
import type { KeyMode } from "../../key_mode.js";
import type { Backoffer } from "../../region/backoff.js";
import type { PagePair } from "../../region/scan.js";
import { WriteConflictError } from "../errors.js";
import type { SnapshotReader } from "../snapshot_reader.js";

export interface TwoTimes {
  readonly earlier: SnapshotReader;
  readonly later: SnapshotReader;
  readonly mode: KeyMode;
}

type Version = Omit<PagePair, "key">;

/** Values are compared too, because not every answer tells commit_ts. */
function isSame(a: Version | undefined, b: Version | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  const [first, second] = [toBigInt(a.commitTs ?? 0), toBigInt(b.commitTs ?? 0)];
  return (
    (first === second || first === 0n || second === 0n) &&
    toBigInt(a.expiresTs ?? 0) === toBigInt(b.expiresTs ?? 0) &&
    equalBytes(a.value, b.value)
  );
}

/** Throws WriteConflict if a key was written, was deleted or has expired. */
export async function checkKey(key: Uint8Array, times: TwoTimes, op: Backoffer): Promise<void> {
  const [before, after] = await Promise.all([
    times.earlier.getVersion(key, op.fork()),
    times.later.getVersion(key, op.fork()),
  ]);
  if (isSame(before, after)) return;
  const commitTs = toBigInt(after?.commitTs ?? 0);
  const reason = "changed since this transaction read it";
  throw new WriteConflictError(times.mode.fromWire(key), 0n, commitTs, reason);
}
