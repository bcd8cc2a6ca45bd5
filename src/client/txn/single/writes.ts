/**
 * The kinds of single writes, other than increments (counters.ts). Each has two implementations with the same effect:
 * a direct call and a transaction. Hot path.
 */
import { UPDATE } from "../../../rpc/link/index.js";
import type { Swap } from "../../pairs/access.js";
import type { WirePair } from "../../pairs/arguments.js";
import type { CasResult } from "../../pairs/types.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { directWrite, writeOnce } from "../direct/calls.js";
import { mutationsOf } from "../direct/prewrite_bytes.js";
import { updateDirect } from "../direct/updates.js";
import { expiryAfter } from "../expiry.js";
import type { OpenTransaction } from "../open_transaction.js";
import type { Outcome, SingleWrite } from "./writer.js";

const WRITTEN = { result: undefined, isChanged: true };

/** A put, a delete, or a batch of them. */
export class BatchWrite implements SingleWrite<void> {
  readonly keys: Uint8Array[] = [];
  readonly bytes: number = 0;
  readonly #puts: readonly WirePair[];
  readonly #deletes: readonly Uint8Array[];
  readonly #ttlSeconds: number | undefined;

  /** `ttlSeconds` applies to the pairs that have no TTL of their own. */
  constructor(puts: readonly WirePair[], deletes: readonly Uint8Array[], ttlSeconds?: number) {
    this.#puts = puts;
    this.#deletes = deletes;
    this.#ttlSeconds = ttlSeconds;
    for (const { key, value } of puts) {
      this.keys.push(key);
      this.bytes += value.length;
    }
    for (const key of deletes) this.keys.push(key);
  }

  async tryDirect(context: TxnClientContext, op: Backoffer): Promise<Outcome<void> | undefined> {
    const request = directWrite(context, mutationsOf(this.#puts, this.#deletes, this.#ttlSeconds));
    const outcome = request && (await writeOnce(context, request, op));
    return outcome?.kind === "written" ? WRITTEN : undefined;
  }

  async runIn(txn: OpenTransaction): Promise<Outcome<void>> {
    for (const { key, ttl, value } of this.#puts) await txn.put(key, value, {}, expiryAfter(ttl ?? this.#ttlSeconds));
    for (const key of this.#deletes) await txn.delete(key, {});
    return WRITTEN;
  }
}

export class SwapWrite implements SingleWrite<CasResult> {
  readonly keys: readonly Uint8Array[];
  readonly bytes: number;
  readonly hasWritten = ({ swapped }: CasResult): boolean => swapped;
  readonly #swap: Swap;
  readonly #ttl: number;

  constructor(swap: Swap, ttl: number) {
    this.keys = [swap.key];
    this.bytes = swap.value?.length ?? 0;
    this.#swap = swap;
    this.#ttl = ttl;
  }

  /** The store compares bytes. If it finds an equal value in another encoding, a second attempt expects those bytes. */
  async tryDirect(context: TxnClientContext, op: Backoffer): Promise<Outcome<CasResult> | undefined> {
    const { expected, key, matches, value } = this.#swap;
    let previous = expected;
    for (let attempt = 0; attempt < 2; attempt++) {
      const outcome = await updateDirect(
        context,
        key,
        { kind: UPDATE.swap, operand: previous, value, ttl: this.#ttl },
        op,
      );
      if (outcome.kind === "written") return { result: { swapped: true, previous }, isChanged: true };
      if (outcome.kind !== "unchanged") return undefined;
      previous = outcome.seen.value;
      if (!matches(previous)) return { result: { swapped: false, previous }, isChanged: false };
    }
    return undefined;
  }

  async runIn(txn: OpenTransaction): Promise<Outcome<CasResult>> {
    const { key, matches, value } = this.#swap;
    const previous = (await txn.entryForUpdate(key))?.value;
    const swapped = matches(previous);
    if (swapped) await (value ? txn.put(key, value, {}, expiryAfter(this.#ttl)) : txn.delete(key, {}));
    return { result: { swapped, previous }, isChanged: swapped };
  }
}

/** Its result is whether the key exists. */
export class ExpireWrite implements SingleWrite<boolean> {
  readonly keys: readonly [Uint8Array];
  readonly bytes = 0;
  readonly hasWritten = (exists: boolean): boolean => exists;
  readonly #ttl: number;

  constructor(key: Uint8Array, ttl: number) {
    this.keys = [key];
    this.#ttl = ttl;
  }

  async tryDirect(context: TxnClientContext, op: Backoffer): Promise<Outcome<boolean> | undefined> {
    const { kind } = await updateDirect(context, this.keys[0], { kind: UPDATE.renew, ttl: this.#ttl }, op);
    const exists = kind === "written";
    return exists || kind === "unchanged" ? { result: exists, isChanged: exists } : undefined;
  }

  async runIn(txn: OpenTransaction): Promise<Outcome<boolean>> {
    const exists = await txn.expire(this.keys[0], expiryAfter(this.#ttl), {});
    return { result: exists, isChanged: exists };
  }
}
