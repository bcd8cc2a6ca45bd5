/** One group of a lane: what its members see, and the call that commits all of them or none. */

import { compareBytes, EMPTY_BYTES, equalBytes, KIB, keyInRange, rethrowAssertion } from "../../../base/index.js";
import { tsAfterMembers } from "../../../format/codec/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
import { DIRECT, GROUP_VERSIONS_MAX, packGroupWrite } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { ClientError } from "../../errors.js";
import type { WireRange } from "../../key_mode.js";
import type { CommitMutation } from "../commit/plan.js";
import type { TxnClientContext } from "../context.js";
import { checkedWrite, directWrite, readDirect, writeDirect } from "../direct/calls.js";
import type { DirectMutation } from "../direct/prewrite_bytes.js";
import { storeParts } from "../direct/routes.js";
import { CommitUndeterminedError, KeyExistsError, TxnAbortedError, WriteConflictError } from "../errors.js";
import { type Entry, expiresTsOf, expiryAt } from "../expiry.js";
import type { UnlockedReads } from "../isolation/read_set.js";
import { errorOf } from "../key_error.js";
import { fenceOwn } from "../lock/fence.js";
import type { LockResolver } from "../lock/resolver.js";
import type { PessimisticLocks } from "../pessimistic/locks.js";
import type { LockedStart } from "../retry/locked_start.js";
import { entryIn } from "../snapshot_reader.js";

/** The longest time for which a lane waits for a lock, or for the reads of a member. It also ends a group. */
export const PATIENCE_MS = 200;

/** A member may be a quarter of the largest group, in the keys that it writes or reads and in its bytes. */
const SHARES = 4;
const GROUP_BYTES_MAX = 1024 * KIB;

/** What a transaction has done. */
export interface Work {
  /** In key order. */
  readonly mutations: readonly CommitMutation[];
  readonly sizeBytes: number;
  /** All reads but those of `mutations`, at every isolation level. */
  readonly reads: UnlockedReads;
}

/** A member that waits for the commit. */
export interface Member extends Work {
  /** Set if it no longer waits. */
  readonly isGone: () => boolean;
  /** A snapshot at `startTs` has what it has read. */
  readonly resolve: (startTs: bigint, commitTs: bigint | undefined) => void;
  /** `isCause`: the store has refused the group because of this member. */
  readonly reject: (error: unknown, isCause?: boolean) => void;
}

const { Op } = kvrpcpb;
const isVersion = ({ op }: CommitMutation): boolean => op !== Op.Lock;
const weightOf = ({ mutations, reads, sizeBytes }: Work): number =>
  Math.max((mutations.length + reads.keys.length) / GROUP_VERSIONS_MAX, sizeBytes / GROUP_BYTES_MAX);

/** Returns the name of the lane whose call can commit the work, if there is one. */
export function placeOf(work: Work, context: TxnClientContext, primary?: Uint8Array): string | undefined {
  const { mutations, reads } = work;
  const isPlain = ({ additions, assertion }: CommitMutation): boolean => additions === undefined && !assertion;
  if (weightOf(work) > 1 / SHARES || reads.ranges.length > 0 || !mutations.every(isPlain)) return undefined;
  const written = [...(primary ? [primary] : []), ...mutations.map(({ key }) => key)];
  const [part, other] = storeParts(context, [...written, ...reads.keys]) ?? [];
  if (part === undefined || other !== undefined) return undefined;
  const regions = [...(storeParts(context, written)?.[0]?.regions ?? [])];
  if (regions.every(({ peers }) => peers.length === 1)) return `store ${part.route.storeId}`;
  return regions.length === 1 ? `Region ${regions[0]?.id}` : undefined;
}

export class CommitGroup {
  readonly resolver: LockResolver;
  /** The timestamp of the snapshot on which the first member builds. */
  readonly ts: bigint;
  /** Set once a member can no longer withdraw. */
  isSent = false;
  readonly #locks: PessimisticLocks;
  /** They stay part of the commit even if a closing client releases them: the fence needs a record on the primary. */
  readonly #lockedKeys: readonly Uint8Array[];
  readonly #context: TxnClientContext;
  readonly #beganMs: number;
  readonly #members: Member[] = [];
  /** By map key: values of the snapshot. */
  readonly #stored = new Map<string, Entry | undefined>();
  /** By map key: what the members have written or locked, with the position of each. */
  readonly #changes = new Map<string, { readonly by: number; readonly mutation: CommitMutation }[]>();
  #weight = 0;

  constructor({ known, locks }: LockedStart, context: TxnClientContext, resolver: LockResolver) {
    this.resolver = resolver;
    this.ts = locks.forUpdateTs;
    this.#locks = locks;
    this.#lockedKeys = locks.lockedKeys;
    this.#context = context;
    this.#beganMs = context.parts.time.nowMs();
    for (const [name, { expiresTs, value }] of known ?? [])
      this.#stored.set(name, value && { value, expiry: expiryAt(expiresTs) });
  }

  get size(): number {
    return this.#members.length;
  }

  get isFull(): boolean {
    const isLate = this.#context.parts.time.nowMs() - this.#beganMs > PATIENCE_MS;
    return this.size > 0 && (isLate || this.#weight > 1 - 1 / SHARES);
  }

  /** Reads keys ahead, if one attempt can. */
  async fetch(wanted: readonly Uint8Array[]): Promise<void> {
    const keys = wanted.filter((key) => !this.#stored.has(mapKey(key)));
    try {
      const op = this.#context.newOp({ timeoutMs: PATIENCE_MS });
      const found = keys.length === 0 ? undefined : await readDirect(this.#context, keys, op, this.ts);
      if (found) for (const [i, key] of keys.entries()) this.#stored.set(mapKey(key), entryIn(found, i));
    } catch (error) {
      rethrowAssertion(error);
    }
  }

  /** Returns what the first `count` members have left of a key; undefined if only the store knows. */
  find(key: Uint8Array, count: number): { readonly entry: Entry | undefined; readonly isWritten: boolean } | undefined {
    const name = mapKey(key);
    const last = this.#changes.get(name)?.findLast(({ by, mutation }) => by < count && isVersion(mutation))?.mutation;
    if (last === undefined)
      return this.#stored.has(name) ? { entry: this.#stored.get(name), isWritten: false } : undefined;
    const entry = last.op === Op.Del ? undefined : { value: last.value, expiry: expiryAt(this.#expiresTsOf(last)) };
    return { entry, isWritten: true };
  }

  /** Returns what the first `count` members have written in a range. */
  writtenIn({ end, start }: WireRange, count: number): { key: Uint8Array; entry: Entry | undefined }[] {
    const written = this.#members.slice(0, count).flatMap(({ mutations }) => mutations.filter(isVersion));
    const keys = distinctKeys(written.map(({ key }) => key)).filter((key) => keyInRange(key, start, end));
    return keys.map((key) => ({ key, entry: this.find(key, count)?.entry }));
  }

  /** Whether the store will check an insert of the key. It checks only the first use of a key that has no lock. */
  checksInsert(key: Uint8Array): boolean {
    return !this.#lockedKeys.some((it) => equalBytes(it, key)) && !this.#changes.has(mapKey(key));
  }

  /** The carrier writes a record on its primary, so that key counts as written. */
  takes(work: Work): boolean {
    return placeOf(work, this.#context, this.#locks.primary) !== undefined;
  }

  add(member: Member): void {
    const by = this.#members.push(member) - 1;
    this.#weight += weightOf(member);
    for (const mutation of member.mutations) this.#changes.getOrInsert(mapKey(mutation.key), []).push({ by, mutation });
    // A client that closes lets its commits finish.
    this.#context.holders.remove(this.#locks);
  }

  /** Settles all members, and releases the locks. */
  async commit(): Promise<"declined" | undefined> {
    // Later members may have read what one that is gone has written.
    const gone = this.#members.findIndex(({ isGone }) => isGone());
    const members = this.#members.slice(0, gone < 0 ? undefined : gone);
    const writers = members.filter(({ mutations }) => mutations.some(isVersion));
    let carrierTs: bigint | undefined;
    let failure: unknown;
    this.isSent = true;
    try {
      if (writers.length > 0) carrierTs = await this.#send(members, writers);
    } catch (error) {
      // Assertions: the writers report them.
      failure = error;
    }
    const isRefused = failure instanceof WriteConflictError || failure instanceof KeyExistsError;
    const name = isRefused ? mapKey(this.#context.parts.mode.toWire((failure as KeyExistsError).key)) : undefined;
    const isNamed = (key: Uint8Array): boolean => mapKey(key) === name;
    // An unexpected error leaves the outcome open, so it must not be followed by another attempt.
    const isOpen = failure instanceof CommitUndeterminedError || (failure && !(failure instanceof ClientError));
    const released = this.#locks.release(carrierTs === undefined ? [] : this.#lockedKeys.map((key) => ({ key })));
    let count = 0;
    for (const [i, member] of this.#members.entries()) {
      const isWriter = member === writers[count];
      if (isWriter) count++;
      const isCause = member.mutations.some(({ key }) => isNamed(key)) || member.reads.keys.some(isNamed);
      if (carrierTs !== undefined && i < members.length) {
        const ts = tsAfterMembers(carrierTs, count);
        member.resolve(isWriter ? ts - 1n : ts, isWriter ? ts : undefined);
      } else if (isOpen ? isWriter : isCause && failure instanceof WriteConflictError) member.reject(failure, isCause);
      else member.reject(new TxnAbortedError(this.ts, "its group has not committed"), isCause);
    }
    await released;
    return writers.length > 0 && carrierTs === undefined && failure === undefined ? "declined" : undefined;
  }

  /** Returns the carrier's commit_ts; undefined if the store has declined. */
  async #send(members: readonly Member[], writers: readonly Member[]): Promise<bigint | undefined> {
    const [context, { startTs }, primary] = [this.#context, this.#locks, this.#locks.primary as Uint8Array];
    const mutations = this.#carrierMutations(members);
    const indexes = new Map(mutations.map(({ key }, index) => [mapKey(key), index]));
    const versions = writers.map((writer) =>
      writer.mutations.filter(isVersion).map((mutation) => ({
        index: indexes.get(mapKey(mutation.key)) as number,
        value: mutation.op === Op.Del ? undefined : mutation.value,
        expiresTs: this.#expiresTsOf(mutation),
      })),
    );
    const read = members.flatMap(({ reads }) => reads.keys).filter((key) => !indexes.has(mapKey(key)));
    const [expiresTs] = members
      .flatMap(({ reads }) => reads.firstExpiry?.expiresTs ?? [])
      .sort((a, b) => Number(a - b));
    const terms = { primary, forUpdateTs: this.ts, maxCommitTs: expiresTs && expiresTs - 1n };
    const reads = { readTs: this.ts, keys: distinctKeys(read), ranges: [], held: undefined, scannedMax: 0 };
    const plain = directWrite(context, mutations, terms);
    const carrier = plain && checkedWrite(context, plain, reads);
    // Direct calls do not carry the expected for_update_ts of each lock.
    if (carrier === undefined || this.#locks.expected !== undefined) return undefined;
    const [keys, op] = [mutations.map(({ key }) => key), context.newOp()];
    await context.undetermined.fence(keys, "blind", op);
    context.gcHold.check(startTs);
    const pack = (): Uint8Array => packGroupWrite({ carrier: carrier.pack(startTs, false), members: versions });
    const outcome = await writeDirect(context, startTs, { ...carrier, path: DIRECT.group, pack }, op);
    if (outcome.kind === "written") return outcome.commitTs;
    if (outcome.kind === "conflict") throw errorOf(kvrpcpb.KeyError.decode(outcome.error), startTs, context.parts.mode);
    if (outcome.kind === "locked") {
      const { key } = kvrpcpb.KeyError.decode(outcome.error).locked as kvrpcpb.LockInfo;
      throw new WriteConflictError(context.parts.mode.fromWire(key), 0n, 0n, "locked by another transaction");
    }
    if (outcome.kind !== "unknown") return undefined;
    const fate = await fenceOwn(startTs, [primary], context, op).catch((error: unknown) => {
      this.giveUp(keys);
      throw error;
    });
    return fate.kind === "committed" ? fate.commitTs : undefined;
  }

  /** Call it if the outcome stays unknown. The client's next writes of these keys then stop the call first. */
  giveUp(keys: readonly Uint8Array[]): void {
    this.#context.undetermined.add(this.#locks.startTs, keys, false);
  }

  /** The carrier locks every key of its members. Where the store checks an insert, it inserts the key instead. */
  #carrierMutations(members: readonly Member[]): DirectMutation[] {
    const firsts = new Map<string, DirectMutation>();
    for (const key of this.#lockedKeys)
      firsts.set(mapKey(key), { op: Op.Lock, key, value: EMPTY_BYTES, isLocked: true });
    for (const { key, op } of members.flatMap(({ mutations }) => mutations))
      firsts.getOrInsert(mapKey(key), { op: op === Op.Insert ? op : Op.Lock, key, value: EMPTY_BYTES });
    return [...firsts.values()].sort((a, b) => compareBytes(a.key, b.key));
  }

  /** TTLs count from the snapshot, which was taken after each member's call began. So later members see them fixed. */
  #expiresTsOf({ expiry }: CommitMutation): bigint {
    return expiry === undefined ? 0n : expiresTsOf(expiry, this.ts);
  }
}

export function distinctKeys(keys: readonly Uint8Array[]): Uint8Array[] {
  return [...new Map(keys.map((key) => [mapKey(key), key])).values()];
}
