/**
 * A transaction is one revision, in which a key changes at most once: etcd refuses two puts of a
 * key, and a put of a key that another operation deletes. Deletes may overlap. The branches of a
 * nested transaction exclude each other, so the same key may be put in both. PURE.
 *
 * Two gaps of etcd's check are kept, because clients may rely on them: a delete "from a key on"
 * conflicts with no put, and the puts of a nested transaction do not conflict with the deletes of a
 * later one. Operations still run in their order.
 * Source: etcd server/etcdserver/api/v3rpc/key.go checkIntervals.
 */
import { latin1, lowerBound } from "../../../base/index.js";
import type { etcdserverpb } from "../../../format/pb/index.js";
import { REFUSAL } from "./refusals.js";

/** Bytes as a string of the same order. */
type Key = string;

/** `[from, to)` */
interface Range {
  readonly from: Key;
  readonly to: Key;
}

interface Changes {
  readonly puts: ReadonlySet<Key>;
  readonly deletes: DeletedKeys;
}

/**
 * Ranges in sorted runs, each at most half as long as the one before, so that many additions cost
 * little more than one sort.
 */
class DeletedKeys {
  /** Invariant: the ranges of a run ascend and do not touch. */
  private readonly runs: (readonly Range[])[] = [];

  add(ranges: readonly Range[]): void {
    if (ranges.length === 0) return;
    let run = ranges;
    for (let last = this.runs.at(-1); last !== undefined && last.length < 2 * run.length;) {
      run = merged([...last, ...run]);
      this.runs.pop();
      last = this.runs.at(-1);
    }
    this.runs.push(run);
  }

  addAll(other: DeletedKeys): void {
    for (const run of other.runs) this.add(run);
  }

  has(key: Key): boolean {
    return this.runs.some((run) => covers(run, key));
  }
}

/** Throws etcd's refusal if the operations of one branch change a key twice. */
export function checkOverlaps(ops: readonly etcdserverpb.RequestOp[]): void {
  changesOf(ops);
}

function changesOf(ops: readonly etcdserverpb.RequestOp[]): Changes {
  const deletes = new DeletedKeys();
  deletes.add(merged(ops.flatMap(deletedRange)));
  const puts = new Set<Key>();
  const add = (key: Key, isInOtherBranch: boolean): void => {
    if ((puts.has(key) && !isInOtherBranch) || deletes.has(key)) throw REFUSAL.duplicateKey();
    puts.add(key);
  };
  for (const { requestTxn } of ops) {
    if (requestTxn === null) continue;
    const success = changesOf(requestTxn.success);
    const failure = changesOf(requestTxn.failure);
    for (const key of success.puts) add(key, false);
    for (const key of failure.puts) add(key, success.puts.has(key));
    deletes.addAll(success.deletes);
    deletes.addAll(failure.deletes);
  }
  for (const { requestPut } of ops) {
    if (requestPut !== null) add(latin1(requestPut.key), false);
  }
  return { puts, deletes };
}

/** What an operation deletes; an end at or before the key makes no range. */
function deletedRange({ requestDeleteRange }: etcdserverpb.RequestOp): Range[] {
  if (requestDeleteRange === null) return [];
  const from = latin1(requestDeleteRange.key);
  const { rangeEnd } = requestDeleteRange;
  const to = rangeEnd.length === 0 ? `${from}\0` : latin1(rangeEnd);
  return from < to ? [{ from, to }] : [];
}

function merged(ranges: Range[]): readonly Range[] {
  const result: Range[] = [];
  for (const range of ranges.sort((a, b) => (a.from < b.from ? -1 : a.from > b.from ? 1 : 0))) {
    const last = result.at(-1);
    if (last === undefined || last.to < range.from) result.push(range);
    else if (last.to < range.to) result[result.length - 1] = { from: last.from, to: range.to };
  }
  return result;
}

function covers(ranges: readonly Range[], key: Key): boolean {
  const found = ranges[lowerBound(ranges, (range) => range.to <= key)];
  return found !== undefined && found.from <= key;
}
