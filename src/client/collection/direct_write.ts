/**
 * A write without `txn` whose keys one call can commit. It needs no transaction object: it takes start_ts, reads the
 * records, and sends a CheckedWrite. Whatever keeps that call from committing, it has had no effect, and the caller
 * runs a transaction, which finds the cause. Hot path.
 *
 * The store protects all that writer.ts names:
 * - The records are read after start_ts was taken, and overwritten. So any change since the read is a conflict.
 * - The definition is a guard. Unique values, and records that were not read, are inserted.
 * - No entry is doubtful: no unique index is being built, and no old record expires. A bound on commit_ts would not do,
 *   because a store that cannot keep it locks the keys for two phases.
 */
import { compareBytes, EMPTY_BYTES } from "../../base/index.js";
import { kvrpcpb } from "../../format/pb/index.js";
import { WRITE_DECLINED } from "../../rpc/link/index.js";
import { mapKey } from "../arguments.js";
import { leaseTimeOf } from "../lease_time.js";
import { beforeEnd } from "../region/backoff.js";
import { ONE_PC_KEYS_MAX } from "../txn/commit/plan.js";
import { checkedWrite, commitsInOneCall, directBytesMax, directWrite, writeOnce } from "../txn/direct/calls.js";
import type { DirectMutation } from "../txn/direct/prewrite_bytes.js";
import type { Entry } from "../txn/expiry.js";
import { isContended, noteContended } from "../txn/retry/key_choice.js";
import type { LatchedCall } from "../txn/single/writer.js";
import type { Decide, Decision } from "./decision.js";
import { type RecordChange, unlessInvalid } from "./layout.js";
import type { CollectionStore, KnownDefinition } from "./store.js";
import { entryUses, type PlannedWrite, planWrites } from "./write_plan.js";

const { Op } = kvrpcpb;

export interface RecordWrite<T> {
  /** The program's call, as a message names it. */
  readonly call: string;
  readonly changes: readonly RecordChange[];
  /** Whether the records are presumed to be absent, and not read. */
  readonly expectsNew: boolean;
  readonly decide: Decide<T>;
}

export const expires = (old: Entry | undefined): boolean => old?.expiry !== undefined;

const buildsUnique = ({ definition }: KnownDefinition): boolean =>
  definition.indexes.some(({ state, unique }) => unique && state === "building");

/**
 * Whether writeDirectly() is likely to commit. The entries lie between the definition and the records. A contended
 * record is left to a transaction, whose retry locks it.
 */
export function mayWriteDirectly<T>(store: CollectionStore, { changes, expectsNew }: RecordWrite<T>): boolean {
  const { context, expectsExpiry, last, layout } = store;
  if (last === undefined || buildsUnique(last) || changes.length === 0 || (expectsExpiry && !expectsNew)) return false;
  const keys = [layout.definitionKey];
  let bytes = 0;
  for (const { key, next } of changes) {
    if (isContended(context, key)) return false;
    keys.push(key);
    bytes += key.length + (next?.bytes.length ?? 0);
  }
  const keysEach = 1 + last.definition.indexes.length;
  const isSmall = changes.length * keysEach <= ONE_PC_KEYS_MAX && bytes <= directBytesMax(context);
  return isSmall && context.options.onePc && commitsInOneCall(context, keys);
}

function mutationOf({ expiry, isInsert, key, value }: PlannedWrite): DirectMutation {
  const op = value === undefined ? Op.Del : isInsert ? Op.Insert : Op.Put;
  return { op, key, value: value ?? EMPTY_BYTES, expiry };
}

/** Returns undefined if it has had no effect. Throws what `decide` throws, and CommitUndetermined. */
export async function writeDirectly<T>(
  store: CollectionStore,
  { call, changes, decide, expectsNew }: RecordWrite<T>,
  latched: LatchedCall,
): Promise<Decision<T> | undefined> {
  const { context, host, layout } = store;
  const { op, options } = latched;
  // An old start_ts makes every recent write of its keys a conflict. Keys that are expected to be absent have none.
  const prefetchedTs = expectsNew ? context.prefetched.take(leaseTimeOf(context.parts.time)) : undefined;
  // This await also lets the client's earlier gets leave first.
  const startTs = await (prefetchedTs ?? context.timestamp(op));
  const keys = changes.map(({ key }) => key);
  const known = new Map<string, Entry | undefined>();
  let olds: readonly (Entry | undefined)[] = [];
  if (!expectsNew) {
    // The read may be shared with other calls, so it has a deadline of its own.
    const read = host.pairs.getEntries(layout.definitionKey, keys, options);
    const [definition, ...found] = await beforeEnd(op, context.parts.time, read);
    const examined = store.examine(definition?.value);
    if (examined instanceof Error) throw examined;
    olds = found;
    if (olds.some(expires)) return undefined;
    for (const [i, key] of keys.entries()) known.set(mapKey(key), found[i]);
  }
  const { last } = store;
  if (last === undefined || buildsUnique(last)) return undefined;
  const decision = await decide(changes, olds, op);
  if (decision.changes.length === 0) return decision;

  const uses = unlessInvalid(() => entryUses(layout, decision.changes, last.definition, "refused", known));
  const plan = uses && planWrites(store, decision.changes, uses, known);
  if (plan === undefined || plan.clashes.length > 0) return undefined;
  const mutations = plan.writes.map(mutationOf).sort((a, b) => compareBytes(a.key, b.key));
  const written = mutations.map(({ key }) => key);
  const tryDirect = async (): Promise<{ result: true; isChanged: true } | undefined> => {
    const plain = directWrite(context, mutations, { primary: written[0] as Uint8Array });
    const reads = { readTs: startTs, keys: [], ranges: [], held: last.guard, scannedMax: 0 };
    const write = plain && checkedWrite(context, plain, reads);
    const { kind } = write ? await writeOnce(context, write, op, startTs) : WRITE_DECLINED;
    if (kind === "written") return { result: true, isChanged: true };
    if (keys.length === 1 && (kind === "conflict" || kind === "locked")) noteContended(context, keys[0] as Uint8Array);
    op.check();
    return undefined;
  };
  const bytes = mutations.reduce((sum, { value }) => sum + value.length, 0);
  const isWritten = await host.pairs.tryWrite(call, { keys: written, bytes, tryDirect }, latched);
  return isWritten ? decision : undefined;
}
