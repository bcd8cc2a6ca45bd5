/** Compares what a reader has accepted with the changes that were really committed. */
import { CheckFailed } from "../cluster/view.js";
import type { Change, CommitLog } from "./model.js";
import { type FeedReader, holds } from "./reader.js";

function nameOf({ commitTs, key }: Change): string {
  return `${Buffer.from(key, "hex").toString("latin1")} at ${commitTs}`;
}

function fail({ deps }: FeedReader, message: string): never {
  throw new CheckFailed("feed is complete", `${deps.dialect.method}: ${message}`);
}

/** Returns whether a reader must have a change by now. */
function isDue({ gaps, spans }: FeedReader, { commitTs, key }: Change): boolean {
  if (gaps.some(({ range, upToTs }) => commitTs <= upToTs && holds(range, key))) return false;
  return spans.some(({ range, resolvedTs }) => commitTs <= resolvedTs && holds(range, key));
}

/** Checks that each accepted change is a true one with the same `fields`; returns their names. */
function checkAccepted(
  reader: FeedReader,
  changes: readonly Change[],
  fields: readonly (keyof Change)[],
): ReadonlySet<string> {
  const byName = new Map(changes.map((change) => [nameOf(change), change]));
  const names = new Set<string>();
  for (const got of reader.accepted) {
    const name = nameOf(got);
    const real = byName.get(name) ?? fail(reader, `${name} was never committed`);
    if (names.has(name)) fail(reader, `${name} was accepted twice`);
    names.add(name);
    const wrong = fields.find((field) => got[field] !== real[field]);
    if (wrong !== undefined) fail(reader, `${name} has the ${wrong} ${got[wrong]}, not ${real[wrong]}`);
  }
  return names;
}

export function checkTxnReader(reader: FeedReader, log: CommitLog): void {
  const isWatch = reader.deps.dialect.method === "Watch";
  const changes = log
    .txnChanges()
    .map((change) => (change.oldValue === "" && !isWatch ? { ...change, oldValue: undefined } : change));
  const accepted = checkAccepted(reader, changes, ["startTs", "value", "oldValue"]);
  const missing = changes.find((change) => isDue(reader, change) && !accepted.has(nameOf(change)));
  if (missing !== undefined) fail(reader, `${nameOf(missing)} is missing`);
}

/**
 * A watch gets every version of a raw key. TiKV's protocol may leave one out that has a newer one. The
 * stores keep the history of raw keys only from the first subscription on, which is `historyFromTs`.
 */
export function checkRawReader(reader: FeedReader, log: CommitLog, historyFromTs: bigint): void {
  const versions = log.rawChanges();
  const changes = versions.map(({ change }) => change);
  const accepted = checkAccepted(reader, changes, ["startTs", "value"]);
  const newestTs = new Map<string, bigint>();
  for (const { commitTs, key } of changes) {
    if (commitTs > (newestTs.get(key) ?? 0n)) newestTs.set(key, commitTs);
  }
  const isWatch = reader.deps.dialect.method === "Watch";
  for (const { change, isErased } of versions) {
    if (isErased || change.commitTs <= historyFromTs || !isDue(reader, change)) continue;
    const isNeeded = isWatch || change.commitTs === newestTs.get(change.key);
    if (isNeeded && !accepted.has(nameOf(change))) fail(reader, `${nameOf(change)} is missing`);
  }
}
