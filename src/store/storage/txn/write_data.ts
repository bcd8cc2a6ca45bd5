/**
 * Puts the changes of commands that run together into one batch, so that they are one entry of the
 * log and share its outcome; or into a few batches, by size. Hot path.
 */
import { MIB, ok } from "../../../base/index.js";
import { WriteBatchBuilder } from "../../../engine/index.js";
import type { ResponsePolicy, TxnCommandKind } from "../../txn/index.js";
import type { ReplacedLocks } from "../lock/memory_locks.js";
import type { TxnOptions } from "../options/txn.js";
import type { Changes, WriteKind } from "../region/kv_engine.js";
import { addModifies, modifiesBytes } from "../region/modifies.js";
import type { LeaderSnapshot } from "./deps.js";
import { answerOnce, type Decided, type SchedulerDeps } from "./task.js";

/**
 * Approximate bytes of a write, unless a single command has more; raftstore bounds entries higher.
 */
const WRITE_BYTES_MAX = MIB;
/**
 * A write uses at most 1 / this of raftstore.raft-entry-max-size, so that a group is never refused.
 */
const ENTRY_SHARE = 2;

/** Changes of one or several commands that are proposed together. */
export interface WriteData<K extends TxnCommandKind> {
  /** See WriteKind. */
  readonly frees: boolean;
  readonly members: Decided<K>[];
  /** Locks in memory that it replaces. */
  readonly replaced: ReplacedLocks[];
  bytes: number;
}

/** Returns the writes that make the changes of commands, in their order. Each command has some. */
export function writesOf<K extends TxnCommandKind>(
  { memoryLocks, options }: SchedulerDeps,
  leader: LeaderSnapshot,
  decided: readonly Decided<K>[],
): readonly WriteData<K>[] {
  const bytesMax = Math.min(WRITE_BYTES_MAX, options.raftEntryMaxSizeBytes / ENTRY_SHARE);
  const writes: WriteData<K>[] = [];
  let last: WriteData<K> | undefined;
  for (const member of decided) {
    const { modifies, outcome } = member;
    const frees = outcome.frees !== false;
    const { records } = outcome;
    const bytes = records?.batch.length ?? modifiesBytes(modifies);
    if (last === undefined || last.frees !== frees || last.bytes + bytes > bytesMax) {
      last = { frees, members: [], replaced: [], bytes: 0 };
      writes.push(last);
    }
    const keys =
      records?.replaced ?? modifies.filter(({ cf }) => cf === "lock").map(({ key }) => key);
    const replaced = memoryLocks.replacedBy(leader, keys);
    if (replaced !== undefined) last.replaced.push(replaced);
    last.members.push(member);
    last.bytes += bytes;
  }
  return writes;
}

/** Returns the batch of a write. A kernel has built that of a single command already. */
export function changesOf<K extends TxnCommandKind>({ bytes, members }: WriteData<K>): Changes {
  const only = members.length === 1 ? members[0]?.outcome.records : undefined;
  if (only !== undefined)
    return { sizeBytes: bytes, bytes: () => only.batch, index: () => only.batchIndex };
  const batch = new WriteBatchBuilder(bytes);
  for (const {
    modifies,
    outcome: { records },
  } of members) {
    if (records === undefined) addModifies(batch, modifies);
    else batch.addAll(records.batch, records.batchIndex);
  }
  return batch;
}

/**
 * Returns the options and callbacks of a write: it may replace locks in memory, and some commands
 * may be answered early. Most writes do neither, and get no callbacks.
 */
export function writeKindOf<K extends TxnCommandKind>(
  { asyncApplyPrewrite, pipelined }: TxnOptions,
  { frees, replaced, members }: WriteData<K>,
): WriteKind {
  const answersProposed = pipelined && members.some((member) => hasPolicy(member, "onProposed"));
  const answersCommitted =
    asyncApplyPrewrite && members.some((member) => hasPolicy(member, "onCommitted"));
  const kind: { -readonly [F in keyof WriteKind]: WriteKind[F] } = { frees, admitted: true };
  if (answersProposed || replaced.length > 0) {
    kind.onProposed = () => {
      for (const locks of replaced) locks.onProposed();
      if (answersProposed) answerEarly(members, "onProposed");
    };
  }
  if (answersCommitted) kind.onCommitted = () => answerEarly(members, "onCommitted");
  return kind;
}

function hasPolicy<K extends TxnCommandKind>(
  { outcome }: Decided<K>,
  policy: ResponsePolicy,
): boolean {
  return outcome.type === "write" && outcome.policy === policy;
}

function answerEarly<K extends TxnCommandKind>(
  members: readonly Decided<K>[],
  policy: ResponsePolicy,
): void {
  for (const { outcome, task } of members) {
    if (outcome.type === "write" && outcome.policy === policy) {
      answerOnce(task, ok(outcome.response));
    }
  }
}
