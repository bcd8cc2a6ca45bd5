/**
 * Puts the changes of commands that run together into one batch, so that they are one entry of the
 * log and share its outcome; or into a few batches, by size. Hot path.
 */

import { assert, MIB, ok } from "../../../base/index.js";
import { WriteBatchBuilder } from "../../../engine/index.js";
import { undetermined } from "../../../format/region/index.js";
import type { ResponsePolicy, TxnCommandKind, TxnRequest } from "../../txn/index.js";
import { regionFailure } from "../errors.js";
import type { ReplacedLocks } from "../lock/memory_locks.js";
import type { TxnOptions } from "../options/txn.js";
import type { WriteKind } from "../region/kv_engine.js";
import { addModifies, modifiesBytes } from "../region/modifies.js";
import { type Changes, type RegionSpan, type SpanPart, splitChanges } from "../region/span.js";
import type { Reply } from "../request.js";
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
    const replaced = leader.span ? undefined : memoryLocks.replacedBy(leader, lockKeysOf(member));
    if (replaced !== undefined) last.replaced.push(replaced);
    last.members.push(member);
    last.bytes += bytes;
  }
  return writes;
}

function lockKeysOf<K extends TxnCommandKind>({ modifies, outcome }: Decided<K>): readonly Uint8Array[] {
  return outcome.records?.replaced ?? modifies.filter(({ cf }) => cf === "lock").map(({ key }) => key);
}

function isOnePhase<K extends TxnCommandKind>({ task }: Decided<K>): boolean {
  const request: TxnRequest = task.request;
  return request.kind === "add" || (request.kind === "prewrite" && request.tryOnePc);
}

/**
 * Writes the changes of commands to the Regions of their span. A commit in one phase is atomic. Locks and their commits
 * need not be, so their outcome is unknown if only some Regions take them.
 */
export async function writeAcross<K extends TxnCommandKind>(
  { kv, memoryLocks }: SchedulerDeps,
  span: RegionSpan,
  data: WriteData<K>,
): Promise<Reply<void>> {
  const { members } = data;
  const isAtomic = members.every(isOnePhase);
  assert(isAtomic || members.length === 1, "only commits in one phase share a span");
  const parts = splitChanges(span, changesOf(data));
  const keys = members.flatMap(lockKeysOf);
  const isGuarded = members.some(isOwnPrewrite);
  const replaced: (ReplacedLocks | undefined)[] = [];
  const kindOf = (part: SpanPart): WriteKind => {
    const locks = memoryLocks.replacedBy(part, keys);
    replaced.push(locks);
    return {
      frees: data.frees,
      isTxn: true,
      isGuarded,
      admitted: true,
      ...(locks && { onProposed: locks.onProposed }),
    };
  };
  const replies = await Promise.all(
    isAtomic
      ? kv.writeJointly(parts, kindOf)
      : parts.map(({ changes, part }) => kv.write(part.peer, part.header, changes, kindOf(part))),
  );
  for (const [i, reply] of replies.entries()) replaced[i]?.onDone(reply.ok);
  const isRefused = (reply: Reply<void>): boolean =>
    !reply.ok && (reply.error.type !== "region" || reply.error.error.kind !== "undetermined");
  if (replies.every((reply) => reply.ok) || replies.every(isRefused)) return replies[0] as Reply<void>;
  return regionFailure(undetermined("not all Regions have confirmed the write"));
}

/** Returns the batch of a write. A kernel has built that of a single command already. */
export function changesOf<K extends TxnCommandKind>({ bytes, members }: WriteData<K>): Changes {
  const only = members.length === 1 ? members[0]?.outcome.records : undefined;
  if (only !== undefined) return { sizeBytes: bytes, bytes: () => only.batch, index: () => only.batchIndex };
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
  const answersCommitted = asyncApplyPrewrite && members.some((member) => hasPolicy(member, "onCommitted"));
  const isGuarded = members.some(isOwnPrewrite);
  const kind: { -readonly [F in keyof WriteKind]: WriteKind[F] } = { frees, isTxn: true, isGuarded, admitted: true };
  if (answersProposed || replaced.length > 0) {
    kind.onProposed = () => {
      for (const locks of replaced) locks.onProposed();
      if (answersProposed) answerEarly(members, "onProposed");
    };
  }
  if (answersCommitted) kind.onCommitted = () => answerEarly(members, "onCommitted");
  return kind;
}

/** Only prewrites count: a client that merely reads may still resolve the locks of others. */
function isOwnPrewrite<K extends TxnCommandKind>({ task }: Decided<K>): boolean {
  return task.ctx.isOwnClient === true && (task.request.kind === "prewrite" || task.request.kind === "add");
}

function hasPolicy<K extends TxnCommandKind>({ outcome }: Decided<K>, policy: ResponsePolicy): boolean {
  return outcome.type === "write" && outcome.policy === policy;
}

function answerEarly<K extends TxnCommandKind>(members: readonly Decided<K>[], policy: ResponsePolicy): void {
  for (const { outcome, task } of members) {
    if (outcome.type === "write" && outcome.policy === policy) {
      answerOnce(task, ok(outcome.response));
    }
  }
}
