/**
 * Increments of one key that wait at the same time share a write, so a hot key costs one commit for all of them.
 *
 * The store's rounds for `txn.add` cannot replace these. They need a request for each call, which costs over ten times
 * the processor time with 1,000 callers, and TiKV's stores have no such rounds.
 */
import { rethrowAssertion } from "../../../base/index.js";
import { type Addition, encodeCounter } from "../../../format/codec/index.js";
import { ADDEND_LIMIT, UPDATE } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { Increments } from "../../pairs/increments.js";
import { addUp, counterAt, sumOf } from "../../pairs/sums.js";
import type { Backoffer } from "../../region/backoff.js";
import type { IncrementOptions, PutOptions } from "../../types.js";
import type { TxnClientContext } from "../context.js";
import { undetermined } from "../direct/calls.js";
import { updateDirect } from "../direct/updates.js";
import { CommitUndeterminedError } from "../errors.js";
import { expiryOfSum } from "../expiry.js";
import type { LockResolver } from "../lock/resolver.js";
import type { OpenTransaction } from "../open_transaction.js";
import { SnapshotReader } from "../snapshot_reader.js";
import type { LatchedCall, Outcome, SingleWrite, SingleWriter } from "./writer.js";

/** Resolves each increment of a round with its sum. */
type Respond = () => void;

const DIRECT_ATTEMPT = { startTs: 0n, state: "committing" } as const;
/** A shared round has no deadline of its own, because later calls may join it while it waits for its latch. */
const SHARED = { timeoutMs: Infinity };
/** The options that each increment of a round may have for itself. */
const OWN_OPTIONS = new Set(["ttlSeconds", "initialTtlSeconds", "min", "max"]);

/** The increments that share a write. */
class IncrementRound implements SingleWrite<Respond> {
  readonly keys: readonly [Uint8Array];
  readonly bytes = 0;
  readonly calls: Increments;
  readonly #userKey: Uint8Array;
  readonly #resolver: LockResolver;
  /** The latest attempt to write the sum. A call that times out during one cannot know its outcome. */
  #attempt: Pick<OpenTransaction, "startTs" | "state"> | undefined;

  constructor(key: Uint8Array, context: TxnClientContext, resolver: LockResolver) {
    this.keys = [key];
    this.#userKey = context.parts.mode.fromWire(key);
    this.#resolver = resolver;
    this.calls = new Increments(context.parts.time, (end) =>
      this.#attempt === undefined || this.#attempt.state === "rolledBack"
        ? end
        : new CommitUndeterminedError(this.#attempt.startTs, end),
    );
  }

  async tryDirect(context: TxnClientContext, op: Backoffer): Promise<Outcome<Respond> | undefined> {
    const [[key], addends] = [this.keys, this.calls.living()];
    const additions = addends.map(({ addition }) => addition);
    if (additions.reduce((sum, { by }) => sum + Math.abs(Number(by)), 0) >= ADDEND_LIMIT) return undefined;
    // The store adds one plain number, and cannot let an expiry depend on whether the key is new.
    if (additions.some(({ kind, max, min }) => kind === "tagged" || (min ?? max) !== undefined)) return undefined;
    if (additions[0]?.initialTtl !== undefined) return undefined;
    const { ttl, value: total } = sumOf(this.#userKey, undefined, additions);
    const addedTo = (value: Uint8Array | undefined): Outcome<Respond> => ({
      result: addUp(this.#userKey, counterAt(this.#userKey, value), addends).answer,
      isChanged: true,
    });
    this.#attempt = DIRECT_ATTEMPT;
    const outcome = await updateDirect(context, key, { kind: UPDATE.add, operand: encodeCounter(total), ttl }, op);
    if (outcome.kind !== "written") {
      this.#attempt = undefined;
      return undefined;
    }
    if (outcome.seen) return addedTo(outcome.seen.value);
    // The response was lost. The sum at commit_ts shows what the value was before.
    const reader = new SnapshotReader(outcome.commitTs, context, this.#resolver);
    const sum = await reader.get(key, op).catch(rethrowAssertion);
    if (sum === undefined) throw undetermined(op, "the sum of the increment cannot be read");
    return addedTo(encodeCounter(counterAt(this.#userKey, sum).value - total));
  }

  async runIn(txn: OpenTransaction): Promise<Outcome<Respond>> {
    const [key] = this.keys;
    const entry = await txn.entryForUpdate(key);
    const { answer, counter } = addUp(this.#userKey, counterAt(this.#userKey, entry?.value), this.calls.living());
    this.#attempt = txn;
    if (counter !== undefined) await txn.put(key, counter.encode(), {}, expiryOfSum(counter, entry));
    return { result: answer, isChanged: counter !== undefined };
  }
}

export class TxnCounters {
  readonly #context: TxnClientContext;
  readonly #writer: SingleWriter;
  readonly #resolver: LockResolver;
  /** By map key: the round that is still waiting for its latch, which further increments can join. */
  readonly #gathering = new Map<string, IncrementRound>();

  constructor(context: TxnClientContext, resolver: LockResolver, writer: SingleWriter) {
    this.#context = context;
    this.#resolver = resolver;
    this.#writer = writer;
  }

  /** Adds to the number of a key, 0 if it has none; returns the sum. */
  add(key: Uint8Array, addition: Addition, options: IncrementOptions): Promise<bigint> {
    return new Promise((resolve, reject) => {
      const op = this.#context.newOp(options);
      // In a shared round, an increment that has timed out or was aborted could still be committed.
      const isAlone = Object.keys(options).some((name) => !OWN_OPTIONS.has(name));
      if (isAlone) this.endRound(key);
      const name = mapKey(key);
      const gathering = this.#gathering.get(name);
      const round = gathering ?? new IncrementRound(key, this.#context, this.#resolver);
      this.#writer.admit(round.calls.size);
      round.calls.add({ addition, op, resolve, reject });
      if (gathering !== undefined) return;
      if (!isAlone) this.#gathering.set(name, round);
      void this.#run(round, isAlone ? options : SHARED);
    });
  }

  /** Call it when another write of `key` begins, so that later increments cannot overtake that write. */
  endRound(key: Uint8Array): void {
    if (this.#gathering.size > 0) this.#gathering.delete(mapKey(key));
  }

  /** The same for a write of a range. */
  endRounds(): void {
    this.#gathering.clear();
  }

  async #run(round: IncrementRound, options: PutOptions): Promise<void> {
    const { calls } = round;
    let call: LatchedCall | undefined;
    try {
      call = this.#writer.latch(round.keys, options);
      // Even without a wait, this lets the increments that are called before the next await join the round.
      await call.ready;
      this.#seal(round);
      // The write gets the deadline of the last increment.
      const op = calls.living().at(-1)?.op;
      if (op === undefined) return;
      calls.onWrite(op);
      const respond = await this.#writer.write(round, options, { ...call, op, ready: undefined });
      calls.remove();
      respond();
    } catch (error) {
      this.#seal(round);
      calls.fail(error);
    } finally {
      call?.release();
    }
  }

  #seal(round: IncrementRound): void {
    const [key] = round.keys;
    if (this.#gathering.get(mapKey(key)) === round) this.endRound(key);
  }
}
