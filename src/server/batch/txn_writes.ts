/**
 * The KvCommits and KvPrewrites of a turn. Their commands are built from the rows of the decode kernel.
 * Those of one kind and context run as a group (storage/txn/scheduler.ts), and each is answered when
 * its write is applied. Hot path.
 */
import { EMPTY_BYTES } from "../../base/index.js";
import {
  BATCH_COMMAND_BODY_PTR,
  BATCH_COMMAND_SUB_COUNT,
  BATCH_OP_SECONDARY,
  BATCH_SUB_ASSERTION,
  BATCH_SUB_BYTES,
  BATCH_SUB_OP,
  BATCH_SUB_VALUE,
  CMD_KV_COMMIT,
} from "../../kernel/index.js";
import { kvrpcpb, toBigInt } from "../../pb/index.js";
import type { GroupedCommand, GroupedKind, TxnContext, TxnReply } from "../../storage/index.js";
import type {
  CommitRequest,
  Mutation,
  PrewriteRequest,
  RequestOf,
  ResultOf,
} from "../../txn/index.js";
import { onThrown } from "../rpc.js";
import { ACTIONS, ASSERTION_LEVELS, ASSERTIONS, OPS } from "../txn/requests.js";
import { TxnCall } from "../txn/rpc.js";
import { brokenOff, commitResponse, prewriteResponse } from "../txn/write_handlers.js";
import type { TurnDeps } from "./deps.js";
import { TurnKeys } from "./keys.js";
import type { SlowRequest } from "./slow_path.js";
import type { Origin } from "./stream.js";
import type { TurnTables } from "./tables.js";
import type { DecodedContext } from "./txn_contexts.js";

/** Numbers of the fields of CommitRequest and PrewriteRequest. */
const COMMIT = { startVersion: 2, commitVersion: 4 } as const;
const PREWRITE = {
  primaryLock: 3,
  startVersion: 4,
  lockTtl: 5,
  skipConstraintCheck: 6,
  pessimisticActions: 7,
  txnSize: 8,
  forUpdateTs: 9,
  minCommitTs: 10,
  useAsyncCommit: 11,
  tryOnePc: 13,
  maxCommitTs: 14,
  assertionLevel: 15,
} as const;

type Groups<K extends GroupedKind> = Map<TxnContext, GroupedCommand<K>[]>;
type Encode<K extends GroupedKind> = (call: TxnCall, reply: TxnReply<ResultOf<K>>) => Uint8Array;

const encodeCommit: Encode<"commit"> = (call, reply) =>
  kvrpcpb.CommitResponse.encode(commitResponse(call, reply)).finish();
const encodePrewrite: Encode<"prewrite"> = (call, reply) =>
  kvrpcpb.PrewriteResponse.encode(prewriteResponse(call, reply)).finish();

export class GroupedTxnWrites {
  private readonly taken: { readonly command: number; readonly context: DecodedContext }[] = [];
  private readonly commits: Groups<"commit"> = new Map();
  private readonly prewrites: Groups<"prewrite"> = new Map();

  constructor(private readonly deps: TurnDeps) {}

  take(command: number, context: DecodedContext): void {
    this.taken.push({ command, context });
  }

  /** Encodes the keys and builds the commands. An invalid request goes to `alone`, which reports why. */
  gather(tables: TurnTables, alone: SlowRequest[]): void {
    if (this.taken.length === 0) return;
    const list = new TurnKeys(this.deps.kernels, tables);
    const subsOfEach = this.taken.map(({ command }) => subsOf(tables, command));
    for (const { keyed } of subsOfEach) for (const sub of keyed) list.add(sub);
    const encoded = list.encoded();
    let next = 0;
    for (const [i, { command, context }] of this.taken.entries()) {
      const subs = subsOfEach[i] as Subs;
      const keys = encoded.slice(next, next + subs.keyed.length);
      next += keys.length;
      const origin = tables.originOf(command);
      if (origin.cmd === CMD_KV_COMMIT) {
        this.add(this.commits, context, origin, commitOf(tables, command, keys), encodeCommit);
        continue;
      }
      const request = prewriteOf(tables, command, subs, keys, context.message);
      if (request === undefined) alone.push(tables.requestOf(command));
      else this.add(this.prewrites, context, origin, request, encodePrewrite);
    }
  }

  /** Runs the groups, commits first: they release locks. The turn must have left the arena. */
  serve(): void {
    const { scheduler } = this.deps.storage.txn;
    for (const [ctx, commands] of this.commits) scheduler.runGroup(ctx, commands);
    for (const [ctx, commands] of this.prewrites) scheduler.runGroup(ctx, commands);
  }

  private add<K extends GroupedKind>(
    groups: Groups<K>,
    { ctx }: DecodedContext,
    origin: Origin,
    request: RequestOf<K>,
    encode: Encode<K>,
  ): void {
    const { slowPath, storage } = this.deps;
    const { context } = slowPath;
    const call = new TxnCall(storage.txn, context.clock);
    const fail = (error: unknown): void =>
      slowPath.answer(origin, call.startMs, onThrown(context, request.kind, error));
    const answer = (reply: TxnReply<ResultOf<K>>): void => {
      try {
        slowPath.answer(origin, call.startMs, brokenOff(reply)?.status ?? encode(call, reply));
      } catch (error) {
        fail(error);
      }
    };
    const command = { request, details: call.details, answer, fail };
    const group = groups.get(ctx);
    if (group === undefined) groups.set(ctx, [command]);
    else group.push(command);
  }
}

/** The sub rows of a command: its keys or mutations, and its secondary keys, which stay user keys. */
interface Subs {
  readonly keyed: number[];
  readonly secondaries: number[];
}

function subsOf(tables: TurnTables, command: number): Subs {
  const subs: Subs = { keyed: [], secondaries: [] };
  const first = tables.firstSub(command);
  const end = first + tables.word(command + BATCH_COMMAND_SUB_COUNT) * BATCH_SUB_BYTES;
  for (let sub = first; sub < end; sub += BATCH_SUB_BYTES) {
    const isSecondary = tables.word(sub + BATCH_SUB_OP) === BATCH_OP_SECONDARY;
    (isSecondary ? subs.secondaries : subs.keyed).push(sub);
  }
  return subs;
}

function u64Of(tables: TurnTables, command: number, field: number): bigint {
  return tables.arena.view.getBigUint64(tables.field(command, field), true);
}

function commitOf(tables: TurnTables, command: number, keys: Uint8Array[]): CommitRequest {
  const startTs = u64Of(tables, command, COMMIT.startVersion);
  return { kind: "commit", keys, startTs, commitTs: u64Of(tables, command, COMMIT.commitVersion) };
}

/** As `prewriteRequest` of txn/requests.ts; undefined: only that function can judge the request. */
function prewriteOf(
  tables: TurnTables,
  command: number,
  subs: Subs,
  keys: readonly Uint8Array[],
  { isRetryRequest, txnSource }: kvrpcpb.Context,
): PrewriteRequest | undefined {
  // Values and user keys are views of one copy of the request.
  const body = tables.copyOf(command + BATCH_COMMAND_BODY_PTR);
  const bytesAt = (slice: number): Uint8Array => {
    const from = tables.word(slice) - tables.word(command + BATCH_COMMAND_BODY_PTR);
    const length = tables.word(slice + 4);
    return length === 0 ? EMPTY_BYTES : body.subarray(from, from + length);
  };
  const small = (field: number): number => tables.word(tables.field(command, field));
  const forUpdateTs = u64Of(tables, command, PREWRITE.forUpdateTs);
  // A known action is a varint of one byte.
  const actions = bytesAt(tables.field(command, PREWRITE.pessimisticActions));
  if (actions.some((action) => action >= ACTIONS.length)) return undefined;
  const mutations: Mutation[] = [];
  for (const [i, sub] of subs.keyed.entries()) {
    const op = OPS.get(tables.word(sub + BATCH_SUB_OP));
    const pessimisticAction = ACTIONS[forUpdateTs === 0n ? 0 : (actions[i] ?? ACTIONS.length)];
    if (op === undefined || pessimisticAction === undefined) return undefined;
    mutations.push({
      op,
      key: keys[i] as Uint8Array,
      value: op === "put" || op === "insert" ? bytesAt(sub + BATCH_SUB_VALUE) : EMPTY_BYTES,
      assertion: ASSERTIONS[tables.word(sub + BATCH_SUB_ASSERTION)] ?? "none",
      pessimisticAction,
      expectedForUpdateTs: 0n,
    });
  }
  const useAsyncCommit = small(PREWRITE.useAsyncCommit) !== 0;
  return {
    kind: "prewrite",
    mutations,
    primary: bytesAt(tables.field(command, PREWRITE.primaryLock)),
    startTs: u64Of(tables, command, PREWRITE.startVersion),
    lockTtlMs: u64Of(tables, command, PREWRITE.lockTtl),
    forUpdateTs,
    txnSize: u64Of(tables, command, PREWRITE.txnSize),
    minCommitTs: u64Of(tables, command, PREWRITE.minCommitTs),
    maxCommitTs: u64Of(tables, command, PREWRITE.maxCommitTs),
    skipConstraintCheck: small(PREWRITE.skipConstraintCheck) !== 0,
    isRetryRequest,
    secondaries: useAsyncCommit ? subs.secondaries.map(bytesAt) : undefined,
    useAsyncCommit,
    tryOnePc: small(PREWRITE.tryOnePc) !== 0,
    assertionLevel: ASSERTION_LEVELS[small(PREWRITE.assertionLevel)] ?? "off",
    txnSource: toBigInt(txnSource),
  };
}
