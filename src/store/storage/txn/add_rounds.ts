/**
 * Commits the transactions that add to counters, in rounds: those that arrive during one round's write form the next.
 * So a hot key costs one log entry and one sync for many commits. The rules are txn/commands/add.ts. Hot path.
 *
 *     latches → guards → timestamps → checks of reads → the scheduler's snapshot, rules and write
 *
 * An ordinary 1PC commits at max_ts + 1. A round needs a timestamp for each commit, and all must be ones that PD has
 * issued, or a later transaction could begin below an acknowledged commit. So it guards its keys, and then asks PD:
 * - A read that has passed these keys before the guards is below all those timestamps. A later one finds the guards.
 * - The context has the term of a leader from before that request, so no other store has served a read since.
 * - The guards are tentative (see Lock): they precede the rules, and one guard stands for all adds to its key.
 */
import { assert, compareBytes, latin1, MIB, ok } from "../../../base/index.js";
import { keyFromRaw, LOCK_TYPE, type Lock, newLock } from "../../../format/codec/index.js";
import type { AddingCommit, LockInfo } from "../../txn/index.js";
import type { AddRates } from "../lock/add_rates.js";
import type { CommitDelay } from "../lock/commit_delay.js";
import { type CommitWaits, isFinishing } from "../lock/commit_waits.js";
import type { Command } from "../lock/key_holds.js";
import type { RegionSpan } from "../region/span.js";
import { addingBytes } from "./check.js";
import type { TxnDeps } from "./deps.js";
import { newExecDetails } from "./details.js";
import { invalidRequest } from "./errors.js";
import type { TxnScheduler } from "./scheduler.js";
import type { AddCall, AddReply, TxnReply } from "./types.js";

const ROUND_COMMITS_MAX = 256;
/** Unless a single commit has more. */
const ROUND_BYTES_MAX = MIB;
/** Further commits are declined. The scheduler's quotas count a commit only once its round has begun. */
const WAITING_BYTES_MAX = 64 * MIB;
/** The queue of all Regions with one replica, which can share a write. Every other Region has its own. */
const SOLE_REPLICAS = 0;

/** The client then locks the keys, and adds by itself. */
const DECLINED = invalidRequest("the store cannot evaluate the adds of this transaction");

const NO_WAIT = { lockWaitMs: 0 };

interface AddRoundsDeps extends Pick<TxnDeps, "concurrencyManager" | "kv" | "metrics"> {
  readonly rates: AddRates;
  readonly scheduler: Pick<TxnScheduler, "latches" | "runLatched">;
  readonly commitDelay: Pick<CommitDelay, "onCommand">;
  /** Whether a prewrite would have to yield to a hold. */
  readonly isHeld: (command: Command, keys: readonly Uint8Array[]) => boolean;
  readonly commitWaits: CommitWaits;
}

interface Member {
  readonly call: AddCall;
  /** Encoded, and as map keys; in the order of the mutations. */
  readonly keys: readonly Uint8Array[];
  readonly names: readonly string[];
  readonly bytes: number;
  readonly answer: (reply: AddReply) => void;
  readonly fail: (error: unknown) => void;
  /** Set once a round with it was refused as a whole. It may have been the cause. */
  isAlone: boolean;
}

/** The keys of a round by map key, each with the oldest transaction that writes it. */
type RoundKeys = Map<string, { readonly key: Uint8Array; readonly isAdded: boolean; oldest: AddCall }>;

export class AddRounds {
  /** A queue exists while its rounds run. */
  private readonly queues = new Map<string, Member[]>();
  private waitingBytes = 0;
  /** By map key: the end of a call that waits for the lock of that key. */
  private readonly turns = new Map<string, Promise<void>>();

  constructor(private readonly deps: AddRoundsDeps) {}

  async commit(call: AddCall): Promise<AddReply> {
    const { additions, prewrite } = call;
    const keys = prewrite.mutations.map(({ key }) => key);
    const names = keys.map((key) => latin1(key));
    if (new Set(names).size < names.length) return DECLINED;
    for (const index of additions.keys()) this.deps.rates.note(keys[index] as Uint8Array);
    this.deps.metrics.keyLoad?.watch?.onCommit(keys, 0, call.check?.reads);
    const attempt = (): Promise<AddReply> => this.enqueue(call, keys, names);
    let turn: Turn | undefined;
    const lockIn = (reply: AddReply): LockInfo | undefined => {
      if (!reply.ok || typeof reply.value === "bigint" || reply.value.kind !== "keyIsLocked") return undefined;
      const met = reply.value.lock;
      const name = latin1(keyFromRaw(met.key));
      // On its other keys, it waits as any prewrite does.
      if (!additions.has(names.indexOf(name)))
        return isFinishing(met) && met.lock.startTs < prewrite.startTs ? met : undefined;
      turn ??= new Turn(this.turns);
      turn.claim(name);
      return met;
    };
    try {
      return await this.deps.commitWaits.around(attempt, lockIn);
    } finally {
      turn?.end();
    }
  }

  /**
   * Calls `lock` once the adds that wait for a key have had their turn. A queue of lock requests passes the key on
   * without a gap, so the adds would all have to join it, and commit one by one.
   */
  afterTurn(key: Uint8Array, lock: () => void): void {
    const turn = this.turns.size === 0 ? undefined : this.turns.get(latin1(key));
    if (turn === undefined) lock();
    else void turn.then(lock);
  }

  private enqueue(call: AddCall, keys: readonly Uint8Array[], names: readonly string[]): Promise<AddReply> {
    const { apiVersion, regionId, replicaRead, staleRead } = call.ctx;
    // A round has a context of its own, so the scheduler never sees this one.
    const peer = this.deps.kv.check(call.ctx);
    const bytes = addingBytes(call);
    if (!peer.ok || replicaRead || staleRead || this.waitingBytes + bytes > WAITING_BYTES_MAX)
      return Promise.resolve(DECLINED);
    const id = `${apiVersion} ${peer.value.region.peers.length === 1 ? SOLE_REPLICAS : regionId}`;
    return new Promise((answer, fail) => {
      const member = { call, keys, names, bytes, answer, fail, isAlone: false };
      this.waitingBytes += bytes;
      const queue = this.queues.get(id);
      if (queue === undefined) void this.drain(id, [member]);
      else queue.push(member);
    });
  }

  private async drain(id: string, queue: Member[]): Promise<void> {
    this.queues.set(id, queue);
    // The calls of one batch share the first round.
    await undefined;
    while (queue.length > 0) {
      const { keys, members } = this.nextRound(queue);
      if (members.length === 0) continue;
      try {
        const again = await this.run(members, keys);
        for (const member of again) this.waitingBytes += member.bytes;
        queue.unshift(...again);
      } catch (error) {
        // Assertions: the callers report them.
        for (const { fail } of members) fail(error);
      }
    }
    this.queues.delete(id);
  }

  /** Takes the first members of a queue that have no key in common, except those that they all add to. */
  private nextRound(queue: Member[]): { members: Member[]; keys: RoundKeys } {
    const keys: RoundKeys = new Map();
    const [members, later]: [Member[], Member[]] = [[], []];
    let bytes = 0;
    for (const member of queue.splice(0, queue[0]?.isAlone ? 1 : ROUND_COMMITS_MAX)) {
      const { call, names } = member;
      const isAdded = (i: number): boolean => call.additions.has(i);
      const fits = (name: string, i: number): boolean => !keys.has(name) || (isAdded(i) && !!keys.get(name)?.isAdded);
      if (members.length > 0 && (bytes + member.bytes > ROUND_BYTES_MAX || !names.every(fits))) {
        later.push(member);
        continue;
      }
      this.waitingBytes -= member.bytes;
      if (this.deps.isHeld({ ctx: call.ctx, request: call.prewrite, details: NO_WAIT }, member.keys)) {
        member.answer(DECLINED);
        continue;
      }
      members.push(member);
      bytes += member.bytes;
      for (const [i, name] of names.entries()) {
        const known = keys.get(name);
        if (known === undefined)
          keys.set(name, { key: member.keys[i] as Uint8Array, isAdded: isAdded(i), oldest: call });
        else if (call.prewrite.startTs < known.oldest.prewrite.startTs) known.oldest = call;
      }
    }
    queue.unshift(...later);
    return { members, keys };
  }

  /** Answers the members of a round. Returns those that must run again, alone. */
  private async run(members: readonly Member[], byName: RoundKeys): Promise<readonly Member[]> {
    const entries = [...byName.values()].sort((a, b) => compareBytes(a.key, b.key));
    const keys = entries.map(({ key }) => key);
    const span = await this.deps.kv.spanOf(keys);
    const replies = span === undefined ? DECLINED : await this.write(members, keys, span, entries);
    if (replies.ok) {
      for (const [i, { answer }] of members.entries()) answer(replies.value[i] as AddReply);
      return [];
    }
    const failure = replies.error;
    const isUndetermined = failure.type === "region" && failure.error.kind === "undetermined";
    if (members.length > 1 && !isUndetermined) return members.map((member) => ({ ...member, isAlone: true }));
    for (const { answer } of members) answer(replies);
    return [];
  }

  private async write(
    members: readonly Member[],
    keys: readonly Uint8Array[],
    span: RegionSpan,
    owners: readonly { readonly oldest: AddCall }[],
  ): Promise<TxnReply<readonly AddReply[]>> {
    const { commitDelay, commitWaits, concurrencyManager, scheduler } = this.deps;
    const [{ call: first }] = members as [Member];
    commitDelay.onCommand();
    const unlatch = await new Promise<() => void>((resolve) => scheduler.latches.take(keys, resolve));
    const { maxTs } = concurrencyManager;
    // All commit above max_ts. A start_ts would keep watches behind by as long as the transactions' functions run.
    const guard = concurrencyManager.lockKeys(keys, maxTs, (i) => guardOf(owners[i]?.oldest as AddCall, maxTs + 1n));
    const release = (): void => {
      guard.release();
      commitWaits.onUnguarded(keys);
      unlatch();
    };
    let stamped: Awaited<ReturnType<typeof stamp>>;
    try {
      stamped = await stamp(members, maxTs);
    } finally {
      if (stamped === undefined) release();
    }
    if (stamped === undefined) return ok(members.map(() => DECLINED));
    const commits = stamped.filter((it) => "prewrite" in it);
    const ctx = { ...first.ctx, ...span[0]?.header, ...(span.length > 1 && { span }) };
    const reply = await scheduler.runLatched<"add">(ctx, { kind: "add", commits, keys }, newExecDetails(), release);
    if (!reply.ok) return reply;
    assert(reply.value.length === commits.length, "each commit of a round has an outcome");
    let at = 0;
    return ok(stamped.map((it) => ("prewrite" in it ? ok(reply.value[at++] ?? it.commitTs) : it)));
  }
}

/**
 * Gives each member its commit_ts, and returns its commit or the failure of its check of reads. Returns undefined
 * without timestamps above `maxTs`.
 */
async function stamp(members: readonly Member[], maxTs: bigint): Promise<(AddingCommit | AddReply)[] | undefined> {
  // An ordinary 1PC may have committed at the timestamp that PD issues next, so that one is left out.
  const lastTs = await members[0]?.call.timestamps(members.length + 1);
  const firstTs = (lastTs ?? 0n) - BigInt(members.length - 1);
  if (lastTs === undefined || firstTs <= maxTs) return undefined;
  const tsOf = (i: number): bigint => firstTs + BigInt(i);
  const failures = members.some(({ call }) => call.check)
    ? await Promise.all(members.map(async ({ call }, i) => call.check?.at(tsOf(i))))
    : [];
  return members.map(({ call: { additions, hasExpiries, prewrite } }, i) => {
    return failures[i] ?? { prewrite, additions, hasExpiries, commitTs: tsOf(i) };
  });
}

/** Without a TTL, a reader that checks this transaction waits only for the round, even if that refuses it. */
function guardOf({ prewrite: { primary, startTs } }: AddCall, minCommitTs: bigint): Lock {
  const kind = { type: LOCK_TYPE.put, useOnePc: true, isTentative: true } as const;
  return newLock({ primary, startTs, ttl: 0n, minCommitTs, ...kind });
}

/** The claim of one call to the next turn on the keys for whose locks it waits. */
class Turn {
  private readonly names: string[] = [];
  private resolve = (): void => {};
  private readonly ended = new Promise<void>((resolve) => {
    this.resolve = resolve;
  });

  constructor(private readonly turns: Map<string, Promise<void>>) {}

  claim(name: string): void {
    if (this.turns.has(name)) return;
    this.turns.set(name, this.ended);
    this.names.push(name);
  }

  end(): void {
    for (const name of this.names) this.turns.delete(name);
    this.resolve();
  }
}
