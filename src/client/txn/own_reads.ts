/**
 * Reads that merge a transaction's own writes with a snapshot; keys are in request form.
 */

import type { Admission } from "../admission.js";
import { mapKey, type ScanCall } from "../arguments.js";
import { type Coding, type Form, pairReader } from "../coding.js";
import type { KeyMode } from "../key_mode.js";
import type { Backoffer } from "../region/backoff.js";
import { withoutHidden } from "../region/hidden_keys.js";
import { pairsOf, scanPages } from "../region/scan.js";
import type { KvPair, OperationOptions } from "../types.js";
import type { Entry } from "./expiry.js";
import { hiddenIn, seesJobs } from "./internal_keys.js";
import type { ReadSet } from "./isolation/read_set.js";
import type { KeySpan } from "./order/latches.js";
import type { SnapshotReader } from "./snapshot_reader.js";
import { mergeOwn, type OwnPair, UnionStore } from "./union_store.js";

/** The sources of a read: own writes take precedence over the snapshot. */
export interface ReadView {
  readonly mode: KeyMode;
  readonly admission: Admission;
  /**
   * Calls `look` with the own writes, after all earlier writes to `span` have taken effect and before any later one
   * has.
   */
  readonly own: <T>(span: KeySpan, op: Backoffer, look: (own: UnionStore) => T) => T | Promise<T>;
  /** Collects what is read from the snapshot, if the transaction needs to know. */
  readonly reads?: ReadSet | undefined;
  /** Whether the commit checks those reads, so that a range must not count as larger than it was. */
  readonly checksReads?: boolean;
  /** Returns the snapshot of a read that begins now. */
  readonly reader: (op: Backoffer) => Promise<SnapshotReader>;
  /** Returns the Backoffer for one request. */
  readonly newOp: () => Backoffer;
}

/** Returns the own write of a key. Without one, the key counts as read from the snapshot. */
function ownOf(view: ReadView, writes: UnionStore, key: Uint8Array): OwnPair | undefined {
  const own = writes.get(key);
  if (own === undefined) view.reads?.add(key);
  return own;
}

/** Returns the value of a key, not a copy; undefined if there is none. */
export async function readOne(view: ReadView, key: Uint8Array): Promise<Uint8Array | undefined> {
  const op = view.newOp();
  const own = await view.own([key], op, (writes) => ownOf(view, writes, key));
  if (own !== undefined) return own.value;
  return (await view.reader(op)).get(key, op);
}

/** Like readOne(), and also returns the value's expiry and its remaining seconds (0 if it never expires). */
export async function readEntry(
  view: ReadView,
  key: Uint8Array,
): Promise<(Entry & { readonly ttlSeconds: number }) | undefined> {
  const op = view.newOp();
  const { expiry, own } = await view.own([key], op, (writes) => ({
    own: ownOf(view, writes, key),
    expiry: writes.expiryOf(key),
  }));
  const written = own?.value && { value: own.value, expiry };
  const reader = await view.reader(op);
  const entry = own === undefined ? await reader.getEntry(key, op) : written;
  return entry && { ttlSeconds: await reader.secondsLeft(entry.expiry, op), ...entry };
}

/** Returns one value for each key, not copies; undefined where there is none. */
export async function readMany(view: ReadView, keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
  const op = view.newOp();
  const written = await view.own(keys, op, (writes) => keys.map((key) => ownOf(view, writes, key)));
  const unwritten = keys.filter((_, i) => written[i] === undefined);
  const stored: ReadonlyMap<string, Uint8Array> =
    unwritten.length === 0 ? new Map() : await (await view.reader(op)).batchGet(unwritten, op);
  return keys.map((key, i) => {
    const own = written[i];
    return own === undefined ? stored.get(mapKey(key)) : own.value;
  });
}

/** Like readMany(), and also returns the expiry of each value. */
export async function readEntries(view: ReadView, keys: readonly Uint8Array[]): Promise<(Entry | undefined)[]> {
  const op = view.newOp();
  const written = await view.own(keys, op, (writes) =>
    keys.map((key) => {
      const own = ownOf(view, writes, key);
      return own && { entry: own.value && { value: own.value, expiry: writes.expiryOf(key) } };
    }),
  );
  const unwritten = keys.filter((_, i) => written[i] === undefined);
  const stored = unwritten.length === 0 ? [] : await (await view.reader(op)).getEntries(unwritten, op);
  let at = 0;
  return written.map((own) => (own ? own.entry : stored[at++]));
}

/** Yields the pairs of a range, with own writes as they were when the scan began. */
export async function* readRange<F extends Form>(
  viewOf: (options: OperationOptions) => ReadView,
  toCall: () => ScanCall,
  coding: Coding<F>,
): AsyncGenerator<KvPair<unknown, F["value"]>, void> {
  const call = toCall();
  const { reverse } = call;
  const { keyOnly, limit, pageSize, range } = call.plan;
  const view = viewOf(call.options);
  if (limit === 0) return;
  const op = view.newOp();
  const isHidden = hiddenIn(range, view.mode, call.options);
  const scan = { range, reverse, seesJobs: seesJobs(range, view.mode, call.options) };
  // A scan counts as a waiting call until its first pair.
  const leave = view.admission.enter("rangeStep");
  let count = 0;
  try {
    const written = await view.own(range, op, (writes) => {
      view.reads?.cover(scan);
      // The scan reaches its limit at this put at the latest.
      let puts = 0;
      const isLast = ({ key, value }: OwnPair) => value !== undefined && !isHidden?.(key, value) && ++puts === limit;
      return writes.range(range, reverse, isLast);
    });
    const own = written.map((pair) => (isHidden?.(pair.key, pair.value) ? { key: pair.key, value: undefined } : pair));
    const hidden = own.filter(({ value }) => value === undefined).length;
    const plan = {
      ...call.plan,
      limit: Number.POSITIVE_INFINITY,
      pageSize: Math.min(pageSize, limit + hidden),
    };
    const reader = await view.reader(op);
    const deps = withoutHidden((only) => reader.scanDeps(only, reverse, view.newOp), keyOnly, isHidden);
    const stored = pairsOf(scanPages(plan, deps, reverse));
    const pairOf = pairReader(coding, view.mode, call);
    for await (const { key, value } of mergeOwn(stored, own, reverse)) {
      leave();
      view.reads?.cover(scan, key);
      count++;
      yield pairOf(key, value);
      if (count === limit) return;
      view.reads?.cover(scan);
    }
  } finally {
    leave();
    view.reads?.settle(scan);
    view.reads?.noteScanned(count);
  }
}

/** The own writes of a plain snapshot: none. */
export const NOTHING_WRITTEN: UnionStore = new UnionStore();
