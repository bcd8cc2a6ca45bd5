/**
 * Increments of transactional keys. Those of one key that wait at the same time share a transaction, so a
 * hot key costs one commit for all of them.
 */
import { encodeCounter } from "../../../format/codec/index.js";
import { mapKey } from "../../arguments.js";
import { Increments } from "../../pairs/increments.js";
import { addUp, lifetimesOf } from "../../pairs/sums.js";
import type { IncrementOptions, PutOptions } from "../../types.js";
import type { TxnClientContext } from "../context.js";
import { CommitUndeterminedError } from "../errors.js";
import { expiryAfter } from "../expiry.js";
import type { OpenTransaction } from "../open_transaction.js";
import type { QueuedCall } from "../order/latches.js";
import { onOwnWrite, onQueued } from "../order/own_calls.js";
import type { OneTrip } from "./one_trip.js";
import type { Commit, Shortcut, SingleWriter, WriteWork } from "./writer.js";

/** Increments that share a transaction. */
interface Round extends QueuedCall {
  readonly calls: Increments;
  /** The latest attempt that has added them up. */
  attempt: Pick<OpenTransaction, "startTs" | "state"> | undefined;
}

const DIRECT_ATTEMPT = { startTs: 0n, state: "committing" } as const;
/** A shared round waits for its latch as long as it takes, because later calls may join it. */
const SHARED = { timeoutMs: Infinity };

export class TxnCounters {
  readonly #context: TxnClientContext;
  readonly #writer: SingleWriter;
  readonly #oneTrip: OneTrip | undefined;
  /** By map key: the round that still waits for its latch, and so takes more increments. */
  readonly #gathering = new Map<string, Round>();

  constructor(context: TxnClientContext, writer: SingleWriter, oneTrip?: OneTrip) {
    this.#context = context;
    this.#oneTrip = oneTrip;
    this.#writer = writer;
  }

  /** Adds `by` to the number of a key, 0 if it has none; returns the sum. */
  add(key: Uint8Array, by: number, options: IncrementOptions): Promise<number> {
    return new Promise((resolve, reject) => {
      const op = this.#context.newOp(options);
      // In a shared round, an increment that has timed out or was aborted could still be committed.
      const isAlone = Object.keys(options).some((name) => name !== "ttlSeconds" && name !== "initialTtlSeconds");
      if (isAlone) this.endRound(key);
      void onOwnWrite([key]);
      const name = mapKey(key);
      const gathering = this.#gathering.get(name);
      const round = gathering ?? this.#newRound(key);
      this.#writer.admit(round.calls.size);
      round.calls.add({ by, op, resolve, reject, ...lifetimesOf(options) });
      if (gathering !== undefined) return onQueued(round, this.#context.parts.time);
      if (!isAlone) this.#gathering.set(name, round);
      void this.#run(key, round, isAlone ? options : SHARED);
    });
  }

  /** Keeps later increments behind another write of `key` that is called now. */
  endRound(key: Uint8Array): void {
    if (this.#gathering.size > 0) this.#gathering.delete(mapKey(key));
  }

  /** The same for a write of a range. */
  endRounds(): void {
    this.#gathering.clear();
  }

  #newRound(key: Uint8Array): Round {
    const errorOf = (end: unknown): unknown =>
      round.attempt === undefined || round.attempt.state === "rolledBack"
        ? end
        : new CommitUndeterminedError(round.attempt.startTs, end);
    const round: Round = {
      span: [key],
      ahead: undefined,
      calls: new Increments(this.#context.parts.time, errorOf),
      attempt: undefined,
    };
    return round;
  }

  async #run(key: Uint8Array, round: Round, options: PutOptions): Promise<void> {
    const close = (): void => {
      if (this.#gathering.get(mapKey(key)) === round) this.endRound(key);
    };
    const write = async (commit: Commit): Promise<(() => void) | undefined> => {
      // The increments that are called before the next await join the round.
      await undefined;
      close();
      return this.#write(key, round, commit);
    };
    try {
      const answer = await this.#writer.latched(round.span, options, write, round);
      round.calls.remove();
      answer?.();
    } catch (error) {
      close();
      round.calls.fail(error);
    }
  }

  /** Writes within the time of the round's last call. The result gives each increment its sum. */
  #write(key: Uint8Array, round: Round, commit: Commit): Promise<() => void> | undefined {
    const { calls } = round;
    const op = calls.living().at(-1)?.op;
    if (op === undefined) return undefined;
    calls.onWrite(op);
    const work: WriteWork<() => void> = async (txn) => {
      const entry = await txn.entryForUpdate(key);
      const addends = calls.living();
      const { answer, total, ttl } = addUp(entry?.value, addends);
      round.attempt = txn;
      const expiry = ttl === undefined ? entry?.expiry : expiryAfter(ttl);
      await txn.put(key, encodeCounter(total), {}, expiry);
      return { result: answer, isChanged: addends.length > 0 };
    };
    const shortcut: Shortcut<() => void> = async () => {
      const addends = calls.living();
      round.attempt = DIRECT_ATTEMPT;
      const done = await this.#oneTrip?.add(key, addends, op);
      if (done === undefined) round.attempt = undefined;
      return done;
    };
    return commit([key], work, this.#oneTrip && shortcut, op);
  }
}
