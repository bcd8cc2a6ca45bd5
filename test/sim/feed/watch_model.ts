/** What a watch has to report, derived from the commits that the disks have seen. */
import { fromHex, keyInRange } from "../../../src/base/index.js";
import type { WireRange } from "../../../src/client/key_mode.js";
import { CheckFailed } from "../cluster/view.js";
import type { Change } from "./model.js";

/** Keys and values are in hex. */
interface Reported {
  readonly key: string;
  readonly timestamp: bigint;
  readonly value: string | undefined;
  readonly previous: string | undefined;
}

/** One watch, and what its reader has taken from it. */
export interface Reading {
  readonly watch: { readonly checkpoint: bigint | undefined };
  readonly range: WireRange;
  readonly initial: boolean;
  readonly fromTs: bigint;
  readonly changes: Reported[];
}

const compare = <T>(a: T, b: T): number => Number(a > b) - Number(a < b);

/** Returns all changes and expiries in the order of a watch. `commits` ascend by commit_ts. */
function historyOf(commits: readonly Change[]): Reported[] {
  const events: (Reported & { readonly isCommit: boolean; readonly startTs: bigint })[] = [];
  const nextCommitTs = new Map<string, bigint>();
  for (const { commitTs, expiresTs = 0n, key, oldValue, startTs, value } of [...commits].reverse()) {
    const isSeen = expiresTs === 0n || expiresTs > commitTs;
    const change = { key, startTs, value: isSeen ? value : undefined, previous: oldValue };
    events.push({ ...change, timestamp: commitTs, isCommit: true });
    if (expiresTs > commitTs && expiresTs <= (nextCommitTs.get(key) ?? expiresTs)) {
      events.push({
        ...change,
        timestamp: expiresTs,
        value: undefined,
        previous: value,
        isCommit: false,
      });
    }
    nextCommitTs.set(key, commitTs);
  }
  return events.sort(
    (a, b) =>
      compare(a.timestamp, b.timestamp) ||
      compare(a.isCommit, b.isCommit) ||
      compare(a.startTs, b.startTs) ||
      compare(a.key, b.key),
  );
}

/** Returns the pairs that the history leaves at a timestamp, as `initial` reports them. */
function stateAt(history: readonly Reported[], timestamp: bigint): Reported[] {
  const past = history.filter((event) => event.timestamp <= timestamp);
  return [...new Map(past.map(({ key, value }) => [key, value]))]
    .filter(([, value]) => value !== undefined)
    .sort(([a], [b]) => compare(a, b))
    .map(([key, value]) => ({ key, timestamp, value, previous: undefined }));
}

function textOf(event: Reported | undefined): string {
  return event ? `${event.key}=${event.value} (was ${event.previous}) at ${event.timestamp}` : "nothing";
}

/** Checks that a reader has got the history from its beginning on, at least up to its checkpoint. */
export function checkReading(reading: Reading, commits: readonly Change[]): void {
  const { changes, fromTs, initial, range, watch } = reading;
  const history = historyOf(commits.filter(({ key }) => keyInRange(fromHex(key), range.start, range.end)));
  const expected = [
    ...(initial ? stateAt(history, fromTs) : []),
    ...history.filter(({ timestamp }) => timestamp > fromTs),
  ];
  const fail = (text: string): never => {
    throw new CheckFailed("watch is exact", `the watch from ${fromTs} ${text}`);
  };
  for (const [at, change] of changes.entries()) {
    const [got, wanted] = [textOf(change), textOf(expected[at])];
    if (got !== wanted) fail(`has as change ${at} ${got}, and not ${wanted}`);
  }
  const next = expected[changes.length];
  if (next !== undefined && next.timestamp <= (watch.checkpoint ?? 0n)) {
    fail(`has the checkpoint ${watch.checkpoint}, but not ${textOf(next)}`);
  }
}
