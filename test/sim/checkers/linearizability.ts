/**
 * Linearizability of each key by itself (the property is local): is there an order of the key's
 * operations that respects real time and in which every answer is that of a register?
 *
 * Uses the depth-first search of Wing and Gong over calls and returns, with Lowe's memo: a pair of
 * (set of operations that took effect, value) is visited only once. Open operations may take effect
 * at any time after their call, or never:
 * - an open write whose value no operation saw is left out: it can always take effect last;
 * - an open write takes effect only right before an operation that sees it: anywhere else it can be left out;
 * - open writes that do the same (deletes, repetitions of a put) are used in the order of their calls;
 * - an open write that expires counts as an open delete too.
 * A value is not overwritten while an operation must still see it, unless a repetition of its write
 * can bring it back. A value that expires reads as absent from some time on. Between the earliest and
 * the latest such time either answer is right, because each store has its own clock.
 */

import { CheckFailed } from "../cluster/view.js";
import type { Operation, Record, Value } from "../history.js";

const NAME = "linearizability";
/** The search gives up when the memo has more pairs; the histories of a run need some thousands. */
const MEMO_MAX = 2_000_000;

interface Node {
  readonly record: Record | undefined;
  /** Number of the operation in the search. */
  readonly number: number;
  readonly isReturn: boolean;
  match: Node | undefined;
  previous: Node | undefined;
  next: Node | undefined;
}

/** When the values that expire do so: not before `fromUs`, and not after `untilUs`. */
export type Expiries = ReadonlyMap<Value, { readonly fromUs: number; readonly untilUs: number }>;

export function expiriesOf(records: readonly Record[]): Expiries {
  const expiries = new Map<Value, { fromUs: number; untilUs: number }>();
  for (const { calledUs, operation, returnedUs } of records) {
    if (!("value" in operation) || operation.life === undefined) continue;
    const [fromUs, untilUs] = [calledUs + operation.life.leastUs, returnedUs + operation.life.mostUs];
    const known = expiries.get(operation.value) ?? { fromUs, untilUs };
    expiries.set(operation.value, {
      fromUs: Math.min(known.fromUs, fromUs),
      untilUs: Math.max(known.untilUs, untilUs),
    });
  }
  return expiries;
}

/**
 * Returns the value after `record` takes effect, or undefined if its answer contradicts `value`.
 */
export function step(value: Value, record: Record, expiries?: Expiries): { readonly value: Value } | undefined {
  const { calledUs, operation, outcome, returnedUs } = record;
  const expiry = expiries?.get(value);
  const canSee = (seen: Value): boolean => {
    if (expiry === undefined) return seen === value;
    return seen === null ? returnedUs >= expiry.fromUs : seen === value && calledUs < expiry.untilUs;
  };
  switch (operation.kind) {
    case "get":
      return outcome === undefined || canSee(outcome.seen) ? { value } : undefined;
    case "put":
      return { value: operation.value };
    case "delete":
      return { value: null };
    case "cas": {
      if (outcome === undefined) return { value: canSee(operation.expect) ? operation.value : value };
      const swaps = outcome.seen === operation.expect;
      if (outcome.swapped !== swaps || !canSee(outcome.seen)) return undefined;
      return { value: swaps ? operation.value : value };
    }
  }
}

/** Returns the operations that can affect the result. */
function relevant(records: readonly Record[]): Record[] {
  const seen = new Set<Value>();
  for (const { operation, outcome } of records) {
    if (operation.kind === "cas") {
      if (outcome === undefined || outcome.swapped) seen.add(operation.expect);
      if (outcome !== undefined) seen.add(outcome.seen);
    } else if (operation.kind === "get" && outcome !== undefined) seen.add(outcome.seen);
  }
  return records.flatMap((record): Record[] => {
    const { operation, outcome } = record;
    if (outcome !== undefined || operation.kind === "delete") return [record];
    if (operation.kind === "get") return [];
    const expiry: Record[] = operation.life ? [{ ...record, operation: { kind: "delete" } }] : [];
    return seen.has(operation.value) ? [record, ...expiry] : expiry;
  });
}

/**
 * Returns the head of a list of calls and returns, sorted by time. Calls come before returns of the
 * same time, so that their operations overlap.
 */
function entriesOf(records: readonly Record[]): Node {
  const events: { timeUs: number; isReturn: boolean; node: Node }[] = [];
  records.forEach((record, number) => {
    const call: Node = blank(record, number, false);
    events.push({ timeUs: record.calledUs, isReturn: false, node: call });
    if (record.outcome === undefined) return;
    const back: Node = blank(record, number, true);
    call.match = back;
    events.push({ timeUs: record.returnedUs, isReturn: true, node: back });
  });
  events.sort((a, b) => a.timeUs - b.timeUs || Number(a.isReturn) - Number(b.isReturn));
  const head = blank(undefined, -1, false);
  let last = head;
  for (const { node } of events) {
    last.next = node;
    node.previous = last;
    last = node;
  }
  return head;
}

function blank(record: Record | undefined, number: number, isReturn: boolean): Node {
  return { record, number, isReturn, match: undefined, previous: undefined, next: undefined };
}

function isOpen(call: Node): boolean {
  return call.match === undefined;
}

function isSameWrite(a: Operation, b: Operation): boolean {
  if (a.kind === "cas") return b.kind === "cas" && a.expect === b.expect && a.value === b.value;
  return a.kind === "put" ? b.kind === "put" && a.value === b.value : a.kind === b.kind;
}

function unlink(node: Node): void {
  (node.previous as Node).next = node.next;
  if (node.next !== undefined) node.next.previous = node.previous;
}

function relink(node: Node): void {
  (node.previous as Node).next = node;
  if (node.next !== undefined) node.next.previous = node;
}

/**
 * The operations that took effect, with a short text form: a complete prefix, then single numbers.
 */
class Effects {
  private readonly done: Uint8Array;
  /** Operations with smaller numbers have returned; the others are open. */
  private readonly closedCount: number;
  private prefix = 0;
  private highestClosed = -1;

  constructor(count: number, closedCount: number) {
    this.done = new Uint8Array(count);
    this.closedCount = closedCount;
  }

  set(number: number, value: 0 | 1): void {
    this.done[number] = value;
    if (number >= this.closedCount) return;
    this.highestClosed = Math.max(this.highestClosed, number);
    if (value === 0) this.prefix = Math.min(this.prefix, number);
    while (this.prefix < this.closedCount && this.done[this.prefix] === 1) this.prefix++;
  }

  has(number: number): boolean {
    return this.done[number] === 1;
  }

  /** `matters`: whether it still makes a difference that an open operation has taken effect. */
  text(matters: (number: number) => boolean): string {
    let text = `${this.prefix}`;
    for (let i = this.prefix; i <= this.highestClosed; i++) {
      if (this.done[i] === 1) text += `,${i - this.prefix}`;
    }
    for (let i = this.closedCount; i < this.done.length; i++) {
      if (this.done[i] === 1 && matters(i)) text += `;${i - this.closedCount}`;
    }
    return text;
  }
}

/** The search over the operations of one key, which initially has no value. */
class Search {
  private readonly head: Node;
  private readonly effects: Effects;
  private readonly memo = new Set<string>();
  private readonly stack: { readonly node: Node; readonly value: Value }[] = [];
  private value: Value = null;
  /** Remaining returns. When there are none, the other operations are open and need no effect. */
  private returnsLeft: number;
  /** Number of completed operations, by the value they saw, that have not taken effect yet. */
  private readonly seers = new Map<Value, number>();
  /** Number of writes, by their value, that have not taken effect yet. */
  private readonly writers = new Map<Value, number>();
  /** Number of open swaps, by the value they expect, that have not taken effect yet. */
  private readonly expecters = new Map<Value, number>();
  private readonly ordered: readonly Record[];
  private readonly expiries: Expiries;
  private readonly key: string;

  constructor(key: string, records: readonly Record[]) {
    this.key = key;
    const closed = records.filter((record) => record.outcome !== undefined);
    const ordered = [...closed, ...records.filter((record) => record.outcome === undefined)];
    this.ordered = ordered;
    this.expiries = expiriesOf(records);
    this.head = entriesOf(ordered);
    this.effects = new Effects(ordered.length, closed.length);
    this.returnsLeft = closed.length;
    for (const record of ordered) this.count(record, 1);
  }

  run(): boolean {
    // Each state tries its completed operations first. Open ones that are spent early are missed by later reads,
    // and the search would have to go back through the whole history for each.
    let [node, triesOpen] = [this.head.next, false];
    while (this.returnsLeft > 0) {
      if (node !== undefined && !node.isReturn) {
        if (isOpen(node) === triesOpen && this.tryEffect(node)) [node, triesOpen] = [this.head.next, false];
        else node = node.next;
        continue;
      }
      if (!triesOpen) {
        [node, triesOpen] = [this.head.next, true];
        continue;
      }
      const last = this.stack.pop();
      if (last === undefined) return false;
      this.undo(last.node, last.value);
      [node, triesOpen] = [last.node.next, isOpen(last.node)];
    }
    return true;
  }

  private tryEffect(node: Node): boolean {
    const record = node.record as Record;
    if (!this.matters(node.number)) return false;
    const after = step(this.value, record, this.expiries);
    if (after === undefined || this.hidesSeen(record, after.value)) return false;
    // An open operation may never take effect. So it is tried only where it changes the value and that is needed.
    if (isOpen(node) && (after.value === this.value || !this.isNeeded(node, after.value))) return false;
    this.effects.set(node.number, 1);
    const pair = `${this.effects.text(this.matters)}=${after.value}`;
    if (this.memo.has(pair)) {
      this.effects.set(node.number, 0);
      return false;
    }
    if (this.memo.size >= MEMO_MAX) {
      throw new CheckFailed(NAME, `key ${this.key}: the search was given up`);
    }
    this.memo.add(pair);
    this.stack.push({ node, value: this.value });
    this.value = after.value;
    unlink(node);
    this.count(record, -1);
    if (node.match !== undefined) {
      unlink(node.match);
      this.returnsLeft--;
    }
    return true;
  }

  /** Returns false for an open write that no remaining operation can observe. */
  private readonly matters = (number: number): boolean => {
    const { operation, outcome } = this.ordered[number] as Record;
    if (outcome !== undefined || !("value" in operation)) return true;
    return this.seers.has(operation.value) || this.expecters.has(operation.value);
  };

  private count({ operation, outcome }: Record, change: number): void {
    const add = (counts: Map<Value, number>, value: Value): void => {
      const count = (counts.get(value) ?? 0) + change;
      if (count === 0) counts.delete(value);
      else counts.set(value, count);
    };
    if ("value" in operation) add(this.writers, operation.value);
    if (operation.kind !== "get" && operation.kind !== "cas") return;
    if (outcome !== undefined) add(this.seers, outcome.seen);
    else if (operation.kind === "cas") add(this.expecters, operation.expect);
  }

  /** Returns whether `record` overwrites a value that other operations must still see. */
  private hidesSeen({ operation, outcome }: Record, after: Value): boolean {
    if (this.value === null || after === this.value || this.writers.has(this.value)) return false;
    const own = operation.kind === "cas" && outcome?.seen === this.value ? 1 : 0;
    return (this.seers.get(this.value) ?? 0) > own;
  }

  /** Returns whether an operation that can follow sees `after`, and no older open write does the same as `node`. */
  private isNeeded(node: Node, after: Value): boolean {
    let [isOlder, isSeen] = [true, false];
    for (let other = this.head.next; other !== undefined && !other.isReturn; other = other.next) {
      const { operation, outcome } = other.record as Record;
      if (other === node) isOlder = false;
      else if (outcome !== undefined) {
        isSeen ||= (operation.kind === "get" || operation.kind === "cas") && outcome.seen === after;
      } else if (isOlder && isSameWrite(operation, (node.record as Record).operation)) return false;
      else isSeen ||= operation.kind === "cas" && operation.expect === after;
    }
    return isSeen;
  }

  private undo(node: Node, value: Value): void {
    if (node.match !== undefined) {
      relink(node.match);
      this.returnsLeft++;
    }
    this.count(node.record as Record, 1);
    relink(node);
    this.effects.set(node.number, 0);
    this.value = value;
  }
}

/** Returns whether the operations of one key have a legal order. */
export function isLinearizable(key: string, records: readonly Record[]): boolean {
  return new Search(key, relevant(records)).run();
}

/** Checks each key of a history. */
export function checkLinearizability(byKey: ReadonlyMap<string, readonly Record[]>): void {
  for (const [key, records] of byKey) {
    if (isLinearizable(key, records)) continue;
    throw new CheckFailed(NAME, `key ${key}:\n${shrink(key, records).map(describe).join("\n")}`);
  }
}

/** Returns the first `count` operations; those that returned after the last call are open. */
function prefixOf(records: readonly Record[], count: number): Record[] {
  const endUs = (records[count - 1] as Record).calledUs;
  return records.slice(0, count).map((record) => {
    if (record.returnedUs <= endUs) return record;
    return { ...record, outcome: undefined, returnedUs: Number.POSITIVE_INFINITY };
  });
}

/** Returns the last operations of the shortest prefix that has no legal order. */
function shrink(key: string, records: readonly Record[]): readonly Record[] {
  let low = 1;
  let high = records.length + 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (middle <= records.length && isLinearizable(key, prefixOf(records, middle))) low = middle + 1;
    else high = middle;
  }
  return records.slice(Math.max(0, high - 30), high);
}

function describe(record: Record): string {
  const { client, operation, outcome, calledUs, returnedUs } = record;
  const end = outcome === undefined ? "open" : `${returnedUs}`;
  return `  client ${client} [${calledUs}, ${end}] ${JSON.stringify(operation)} → ${JSON.stringify(outcome)}`;
}
