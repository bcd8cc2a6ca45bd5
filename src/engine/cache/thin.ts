/**
 * Thin pages: pages without the versions that GC would remove at the page's `horizon`. README.md has their invariant.
 * This file makes and joins them, and decides what a write does to one. Pure.
 */
import { compareBytes, equalBytes } from "../../base/index.js";
import { CF_PREFIX } from "../cf.js";
import { afterVersions, hidesOlder, isVersion, timestampAt, valueEndOf } from "../versions.js";
import { CachePage, DELETED } from "./page.js";

/** The oldest reader that a thinner page must serve. */
export interface Thinning {
  readonly ts: bigint;
  readonly state: number;
  /** Whether deleted and expired keys go too. */
  readonly dropsDead: boolean;
  /** Those of the page's pins that it goes on serving, unless a key that goes was alive then. */
  readonly pins: readonly bigint[];
}

/** Commands step over fewer Lock records, and a hole would send them to the engine. Past so many they jump. */
const LOCK_RECORDS_MIN = 8;

/**
 * Returns the page without what no such reader sees. A thin page answers fewer reads, so the result is undefined unless
 * more than half of the slots go, and more than `slotsMin`.
 */
export function thinned(page: CachePage, how: Thinning, slotsMin: number): CachePage | undefined {
  const kept: number[] = [];
  let { deadBy, horizon = 0n, lacksKeys, since } = page;
  const dropsDead = how.dropsDead && page.start[0] === CF_PREFIX.write;
  if (page.count <= slotsMin || !hasOnlyVersions(page)) return undefined;
  for (let first = 0, limit = 0; first < page.count; first = limit) {
    for (limit = first + 1; limit < page.count && page.isVersionOf(first, limit);) limit++;
    const cut = limit > first + 1 || dropsDead ? cutOf(page, first, limit, how, dropsDead) : undefined;
    for (let slot = first; slot < (cut?.slot ?? limit); slot++) kept.push(slot);
    if (cut === undefined) continue;
    kept.push(...cut.spared);
    if (cut.horizon > horizon) horizon = cut.horizon;
    since = Math.max(since, cut.since);
    lacksKeys ||= cut.isDead;
    if (cut.isDead && cut.horizon > deadBy) deadBy = cut.horizon;
  }
  if (page.count - kept.length <= Math.max(kept.length, slotsMin)) return undefined;
  const thin = CachePage.of(page, since, [[page, kept]]);
  for (const [at, slot] of kept.entries())
    if (kept[at + 1] !== slot + 1 && slot + 1 < page.count && page.isVersionOf(slot, slot + 1)) thin.markHoleAfter(at);
  thin.horizon = horizon;
  thin.lacksKeys = lacksKeys;
  thin.deadBy = deadBy;
  thin.pins = how.pins.filter((pin) => pin >= deadBy);
  return thin;
}

/** A key's slots from `slot` on, unless `spared`, mean nothing to readers from `horizon` and state `since` on. */
interface Cut {
  readonly slot: number;
  readonly spared: readonly number[];
  readonly horizon: bigint;
  readonly since: number;
  /** Whether they go because they show no value, and not because a slot that stays hides them. */
  readonly isDead: boolean;
}

function cutOf(
  page: CachePage,
  first: number,
  limit: number,
  { pins, state, ts }: Thinning,
  dropsDead: boolean,
): Cut | undefined {
  // Readers of older states have to meet each later write, so only the slots below the last of those can go.
  let settled = limit;
  while (settled > first && page.stamp(settled - 1) <= state) settled--;
  const hider = hiderAt(page, settled, limit, ts);
  const hidden = Math.min(hider + 1, limit);
  let [slot, horizon] = [hidden, 0n];
  // If older versions lay beyond the page, they would be visible without the deletion.
  const isWhole = limit < page.count || compareBytes(afterVersions(page.key(first)), page.end) <= 0;
  for (; dropsDead && isWhole && slot > settled; slot--) {
    const endTs = page.valueLength(slot - 1) === DELETED ? 0n : valueEndOf(page.valueView(slot - 1));
    if (endTs === undefined || endTs > ts || page.timestamp(slot - 1) > ts) break;
    if (endTs > horizon) horizon = endTs;
  }
  const isDead = slot < hidden;
  const newest = isDead ? slot : newestOfRun(page, settled, hider, ts);
  if (!isDead) slot = newest + 1;
  if (slot >= limit) return undefined;
  const wanted = isDead ? [] : [hider, ...pins.map((pin) => hiderAt(page, hider, limit, pin))];
  const spared = [...new Set(wanted)].filter((it) => it >= slot && it < limit).sort((a, b) => a - b);
  let since = 0;
  for (let used = newest; used < limit; used++) since = Math.max(since, page.stamp(used));
  if (page.timestamp(newest) > horizon) horizon = page.timestamp(newest);
  return { slot, spared, horizon, since, isDead };
}

/** Returns the first of some slots of a key that hides the older ones from a reader at `ts`; `limit` if none does. */
function hiderAt(page: CachePage, from: number, limit: number, ts: bigint): number {
  let slot = from;
  while (slot < limit && !(page.hidesOlder(slot) && page.timestamp(slot) <= ts)) slot++;
  return slot;
}

/**
 * Returns the newest of the Lock and Rollback records that a reader at `ts` passes before `hider`; `hider` if they are
 * few. That one has to stay, because it is a conflict for older transactions.
 */
function newestOfRun(page: CachePage, from: number, hider: number, ts: bigint): number {
  for (let slot = from; slot <= hider - LOCK_RECORDS_MIN; slot++)
    if (page.valueLength(slot) !== DELETED && page.timestamp(slot) <= ts) return slot;
  return hider;
}

/** Returns one page for two that follow each other; undefined if it could not keep the invariant. */
export function joined(left: CachePage, right: CachePage): CachePage | undefined {
  if (!equalBytes(left.end, right.start)) return undefined;
  const sides = [left, right];
  const pins = [...new Set([...left.pins, ...right.pins])];
  if (pins.length > Math.max(left.pins.length, right.pins.length)) return undefined;
  if (!pins.every((pin) => left.serves(pin) && right.serves(pin))) return undefined;
  const isThin = left.horizon !== undefined || right.horizon !== undefined;
  if (isThin && !sides.every((page) => page.horizon !== undefined || hasOnlyVersions(page))) return undefined;
  const parts = sides.map((page) => [page, Array.from({ length: page.count }, (_, slot) => slot)] as const);
  const both = CachePage.of({ start: left.start, end: right.end }, Math.max(left.since, right.since), parts, 0);
  both.pins = pins;
  // What the left page lacks of its last key may now lie between two slots of that key.
  if (left.horizon !== undefined && left.count > 0) both.markHoleAfter(left.count - 1);
  return both;
}

/**
 * Decides what a put or a delete of the key `source[keyAt, keyEnd)` does to a thin page, and may raise its horizon.
 * `valueLength` is DELETED for a delete.
 */
export function onWriteToThin(
  page: CachePage,
  source: Uint8Array,
  keyAt: number,
  keyEnd: number,
  valueAt: number,
  valueLength: number,
): "set" | "ignore" | "drop" {
  const { horizon = 0n } = page;
  if (!isVersion(source, keyAt, keyEnd)) return "drop";
  // It is newer than all that the page lacks, and than the versions that hide that.
  if (timestampAt(source, keyEnd) > horizon) return "set";
  const found = page.find(source, keyAt, keyEnd);
  if (found < 0) {
    const slot = ~found;
    if (page.isCompleteAt(slot, source, keyAt, keyEnd)) return "set";
    // GC removes a deletion only with or after the older versions, so no delete makes anything visible here.
    if (valueLength === DELETED) return "ignore";
    // Unless a slot hides the new version, it takes one that the page lacks to tell whether it is visible.
    const isHidden =
      page.pins.length === 0 &&
      page.hasKeyOf(slot - 1, source, keyAt, keyEnd) &&
      page.hidesOlder(slot - 1) &&
      page.timestamp(slot - 1) <= horizon;
    return isHidden ? "ignore" : "drop";
  }
  // The slot may be the version of a pin, or the only sign that its key has changed since.
  if (page.pins.length > 0) return "drop";
  const goesOnHiding =
    valueLength !== DELETED && hidesOlder(source[keyAt] as number, source, valueAt, valueAt + valueLength);
  if (goesOnHiding || !page.hidesOlder(found)) return "set";
  // The slot may be all that hides the versions below it. A newer one must take that over, as it does in GC.
  for (let newer = found - 1; page.hasKeyOf(newer, source, keyAt, keyEnd); newer--) {
    if (!page.hidesOlder(newer)) continue;
    if (page.timestamp(newer) > horizon) page.horizon = page.timestamp(newer);
    return "set";
  }
  return "drop";
}

function hasOnlyVersions(page: CachePage): boolean {
  for (let slot = 0; slot < page.count; slot++) {
    const at = page.keyAt(slot);
    if (!isVersion(page.bytes, at, at + page.keyLength(slot))) return false;
  }
  return true;
}
