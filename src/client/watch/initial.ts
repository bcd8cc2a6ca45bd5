/** Reads the pairs that a range has at a timestamp, in key order, for the option `initial`. */
import { compareBytes, nextKey } from "../../base/index.js";
import type { WireRange } from "../key_mode.js";
import { SCAN_PAGE_DEFAULT } from "../options/client.js";
import { type IsHidden, withoutHidden } from "../region/hidden_keys.js";
import { earlierEnd } from "../region/locator.js";
import { isEmptyRange, scanForward } from "../region/scan.js";
import { SnapshotReader } from "../txn/snapshot_reader.js";
import { type FeedDeps, RangeFeed } from "./range_feed.js";
import { pauseAfter, tolerate } from "./transient_errors.js";
import { changeBytes, type FeedChange } from "./types.js";

export interface InitialRead {
  readonly range: WireRange;
  readonly isHidden: IsHidden | undefined;
  readonly ts: bigint;
  /** The maximum size of one page of raw pairs. */
  readonly bytesMax: number;
  readonly signal: AbortSignal;
}

export interface InitialPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A page, or an earlier end for a range that has proved too large. */
type RawPage = { readonly pairs: readonly InitialPair[] } | { readonly end: Uint8Array };

type Pairs = AsyncGenerator<InitialPair, void>;

/** If an outage or a lock makes one read fail, the next read continues after the last pair. */
export async function* initialPairs(read: InitialRead, deps: FeedDeps): Pairs {
  const { end } = read.range;
  let { start } = read.range;
  let failures = 0;
  while (!isEmptyRange({ start, end })) {
    const rest = { ...read, range: { start, end } };
    try {
      for await (const pair of deps.isRaw ? rawPairs(rest, deps) : txnPairs(rest, deps)) {
        start = nextKey(pair.key);
        failures = 0;
        yield pair;
      }
      return;
    } catch (error) {
      tolerate(error, deps.context);
      await pauseAfter(++failures, deps.context, read.signal);
    }
  }
}

function txnPairs(read: InitialRead, deps: FeedDeps): Pairs {
  const { range, signal, ts } = read;
  const { context, resolver } = deps;
  const reader = new SnapshotReader(ts, context, resolver);
  const plan = { range, limit: Infinity, pageSize: SCAN_PAGE_DEFAULT, keyOnly: false };
  return scanForward(
    plan,
    withoutHidden(() => reader.scanDeps(false, false, () => context.newOp({ signal })), false, read.isHidden),
  );
}

/** Raw requests read only the current state. The change feed is the only way to read raw pairs at a timestamp. */
async function* rawPairs(read: InitialRead, deps: FeedDeps): Pairs {
  const { range, signal } = read;
  for (let { start } = range; ;) {
    const region = await deps.parts.locator.locate(start, deps.context.newOp({ signal }));
    let end = earlierEnd(region.endKey, range.end);
    let page = await rawPage({ ...read, range: { start, end } }, deps);
    while ("end" in page) {
      ({ end } = page);
      page = await rawPage({ ...read, range: { start, end } }, deps);
    }
    yield* page.pairs.filter(({ key, value }) => !read.isHidden?.(key, value));
    if (compareBytes(end, range.end) === 0) return;
    start = end;
  }
}

function byKey(found: ReadonlyMap<string, FeedChange>): FeedChange[] {
  return [...found.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Subscribes to a range and collects its values at `ts`, until the range is resolved or the page is too large. */
function rawPage({ bytesMax, range, signal, ts }: InitialRead, deps: FeedDeps): Promise<RawPage> {
  const found = new Map<string, FeedChange>();
  let bytes = 0;
  return new Promise((resolve, reject) => {
    const finish = (page: RawPage): void => {
      signal.removeEventListener("abort", onAbort);
      feed.stop();
      resolve(page);
    };
    const onAbort = (): void => {
      reject(signal.reason);
      feed.stop();
    };
    const take = (change: FeedChange): void => {
      const known = found.get(change.name);
      if (change.commitTs > ts || change.commitTs < (known?.commitTs ?? 0n)) return;
      found.set(change.name, change);
      bytes += changeBytes(change) - (known === undefined ? 0 : changeBytes(known));
    };
    const feed = new RangeFeed(range, ts, deps, {
      standing: "all",
      window: () => ({ checkpointTs: ts, untilTs: ts }),
      admit: (op) => deps.context.history.check(ts, op),
      newOp: (stopping) => deps.context.newOp({ signal: stopping }),
      retriesOutages: () => true,
      onChanges: (changes) => {
        changes.forEach(take);
        if (bytes <= bytesMax || found.size < 2) return;
        const last = byKey(found)[Math.floor(found.size * 0.75) - 1] as FeedChange;
        finish({ end: nextKey(last.key) });
      },
      // The values that have arrived stay valid, and a repeated one replaces its earlier copy.
      onReset: () => {},
      onProgress: () => {
        if (feed.resolvedTs < ts) return;
        const isAlive = ({ expiresTs }: FeedChange): boolean => expiresTs === 0n || expiresTs > ts;
        const alive = byKey(found).filter(isAlive);
        finish({ pairs: alive.flatMap(({ key, value }) => (value ? [{ key, value }] : [])) });
      },
      onFailed: (error) => {
        signal.removeEventListener("abort", onAbort);
        reject(error);
      },
    });
    if (signal.aborted) onAbort();
    else signal.addEventListener("abort", onAbort);
  });
}
