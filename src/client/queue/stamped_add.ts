/**
 * Adds jobs in one round trip. Their ids and keys come from a timestamp, which the store takes and fills in
 * (link/direct.ts). It writes what Jobs.enqueue() would write in a transaction of that timestamp. Hot path.
 */

import { EMPTY_BYTES, rethrowAssertion, utf8 } from "../../base/index.js";
import { DIRECT, packStamp, type StampedPair } from "../../rpc/link/index.js";
import type { Backoffer } from "../region/backoff.js";
import { scanPages } from "../region/scan.js";
import { directBytesMax, undetermined, writeOnce } from "../txn/direct/calls.js";
import { directRoute } from "../txn/direct/routes.js";
import { fence } from "../txn/lock/fence.js";
import { SnapshotReader } from "../txn/snapshot_reader.js";
import type { Jobs } from "./jobs.js";
import { encodeJob, lastPartOf, msOf, STAMP_DIGITS, stampOf } from "./layout.js";

const ID_AT = utf8('{"id":"').length;
const SEARCH_PAGE_KEYS = 1024;

/**
 * Returns the ids of the jobs, or undefined if it has added none and a transaction must add them. Throws
 * CommitUndetermined.
 */
export async function addStamped(
  jobs: Jobs,
  values: readonly Uint8Array[],
  delayMs: number,
  op: Backoffer,
): Promise<string[] | undefined> {
  const { context, layout } = jobs;
  const { mode } = context.parts;
  const [notifications, waiting] = [mode.toWire(layout.key("bell")), mode.toWire(layout.key("waiting"))];
  const size = values.reduce((sum, bytes) => sum + layout.bytesToStore({ id: "", attempts: 0, bytes }), 0);
  const route = directRoute(context, [notifications, mode.toWire(layout.waiting.end)]);
  if (route === undefined || size > directBytesMax(context)) return undefined;
  const unstamped = values.map(() => jobs.newId({ startTs: 0n }));
  const pairs = values.map((bytes, i): StampedPair => {
    const id = unstamped[i] as string;
    const stored = encodeJob({ id, attempts: 0, bytes });
    const [head, tail] = [stored.subarray(0, ID_AT), stored.subarray(ID_AT + STAMP_DIGITS)];
    return { prefix: waiting, suffix: utf8(id.slice(STAMP_DIGITS)), head, tail };
  });
  pairs.unshift({ prefix: notifications, suffix: EMPTY_BYTES, head: undefined, tail: EMPTY_BYTES });
  const laterMs = jobs.dueAfter({ startTs: 0n }, delayMs);
  // A notification key that is never written. No other transaction has this key.
  const fenceKeyOf = (ts: bigint): Uint8Array => mode.toWire(layout.key("bell", msOf(ts), stampOf(ts)));
  const pack = (startTs: bigint | undefined): Uint8Array => {
    const fenceKey = startTs === undefined ? undefined : fenceKeyOf(startTs);
    return packStamp(startTs, {
      context: route.context,
      fenceKey,
      delayMs: BigInt(laterMs),
      pairs,
    });
  };
  const fenceKeys = (startTs: bigint): Uint8Array[] => [fenceKeyOf(startTs)];
  context.commits.begin();
  try {
    const write = { route, path: DIRECT.stamp, key: waiting, pack, fenceKeys };
    const outcome = await context.window.run(op, () => writeOnce(context, write, op));
    if (outcome.kind !== "written") return undefined;
    const lost = {
      startTs: outcome.lostTs ?? 0n,
      commitTs: outcome.commitTs,
      laterMs,
      serial: (unstamped[0] as string).slice(STAMP_DIGITS),
    };
    const stamp = outcome.seen ? stampOf(outcome.seen.ts) : await stampOfLost(jobs, lost, op).catch(rethrowAssertion);
    if (stamp === undefined) throw undetermined(op, "the ids of the added jobs cannot be read");
    return unstamped.map((id) => stamp + id.slice(STAMP_DIGITS));
  } finally {
    context.commits.end();
  }
}

/** An add that was committed, but whose response was lost. */
interface LostAdd {
  readonly startTs: bigint;
  readonly commitTs: bigint;
  readonly laterMs: number;
  /** The end of the id of its first job. */
  readonly serial: string;
}

/**
 * Recovers the stamp of a lost add, by finding its first job in the snapshot at its commit_ts. The stamp is slightly
 * older than that.
 */
async function stampOfLost(
  { context, layout, resolver }: Jobs,
  { commitTs, laterMs, serial, startTs }: LostAdd,
  op: Backoffer,
): Promise<string | undefined> {
  const { mode } = context.parts;
  const { end, start } = layout.dueBetween(msOf(startTs) + laterMs, msOf(commitTs) + laterMs + 1);
  const plan = {
    range: mode.range(start, end),
    limit: Infinity,
    pageSize: SEARCH_PAGE_KEYS,
    keyOnly: true,
  };
  const deps = new SnapshotReader(commitTs, context, resolver).scanDeps(true, true, () => op.fork());
  for await (const page of scanPages(plan, deps, true)) {
    for (const { key } of page) {
      const place = lastPartOf(mode.fromWire(key));
      if (!place.endsWith(serial)) continue;
      // Other clients use the same serial numbers, so check that this transaction wrote the key.
      const fenced = await fence({ startTs, keys: [key], minCommitTs: 0n }, context, op);
      if (fenced.kind === "committed" && fenced.commitTs === commitTs) return place.slice(0, STAMP_DIGITS);
    }
  }
  return undefined;
}
