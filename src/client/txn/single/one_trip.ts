/**
 * Single writes as direct calls. Each method returns undefined if it has had no effect, and the complete path
 * must do the work. Each throws CommitUndetermined if nobody can tell. Hot path.
 */

import { rethrowAssertion } from "../../../base/index.js";
import { COUNTER_BYTES_MAX, encodeCounter } from "../../../format/codec/index.js";
import { ADDEND_LIMIT, DIRECT, type Part, packUpdate, UPDATE, WRITE_DECLINED } from "../../../rpc/link/index.js";
import type { Swap } from "../../pairs/access.js";
import { type Addend, addUp, sumOf } from "../../pairs/sums.js";
import type { CasResult } from "../../pairs/types.js";
import type { Backoffer } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import {
  type DirectWrite,
  directBytesMax,
  directWrite,
  type SettledOutcome,
  undetermined,
  writeDirect,
  writeOnce,
} from "../direct/calls.js";
import type { DirectMutation } from "../direct/prewrite_bytes.js";
import { directRoute } from "../direct/routes.js";
import { expiresTsOf, expiryAt, secondsLeft } from "../expiry.js";
import type { LockResolver } from "../lock/resolver.js";
import { SnapshotReader } from "../snapshot_reader.js";

type Done<T> = Promise<{ readonly result: T } | undefined>;

interface Update {
  readonly kind: number;
  readonly operand?: Part;
  readonly value?: Part;
  /** Seconds; 0: for ever; undefined: the key keeps its expiry. */
  readonly ttl?: number | undefined;
}

export class OneTrip {
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;

  constructor(context: TxnClientContext, resolver: LockResolver) {
    this.#context = context;
    this.#resolver = resolver;
  }

  /** `mutations` are in key order. */
  async write(mutations: readonly DirectMutation[], op: Backoffer): Done<void> {
    const request = directWrite(this.#context, mutations);
    const outcome = request && (await writeOnce(this.#context, request, op));
    return outcome?.kind === "written" ? { result: undefined } : undefined;
  }

  /** The store compares bytes, so it takes a second trip if other bytes than the expected ones match. */
  async swap({ expected, key, matches, value }: Swap, ttl: number, op: Backoffer): Done<CasResult> {
    let previous = expected;
    for (let trips = 0; trips < 2; trips++) {
      const outcome = await this.#update(key, { kind: UPDATE.swap, operand: previous, value, ttl }, op);
      if (outcome.kind === "written") return { result: { swapped: true, previous } };
      if (outcome.kind !== "unchanged") return undefined;
      previous = outcome.seen.value;
      if (!matches(previous)) return { result: { swapped: false, previous } };
    }
    return undefined;
  }

  /** The result gives each increment its sum. */
  async add(key: Uint8Array, round: readonly Addend[], op: Backoffer): Done<() => void> {
    if (round.reduce((sum, { by }) => sum + Math.abs(by), 0) >= ADDEND_LIMIT) return undefined;
    // The store cannot let an expiry depend on whether the key is new.
    if (round[0]?.initialTtl !== undefined) return undefined;
    const { total, ttl } = addUp(undefined, round);
    const outcome = await this.#update(key, { kind: UPDATE.add, operand: encodeCounter(total), ttl }, op);
    if (outcome.kind !== "written") return undefined;
    if (outcome.seen) return { result: addUp(outcome.seen.value, round).answer };
    // The answer is lost, but the commit shows what it has added to.
    const reader = new SnapshotReader(outcome.commitTs, this.#context, this.#resolver);
    const sum = await reader.get(key, op).catch(rethrowAssertion);
    if (sum === undefined) throw undetermined(op, "the sum of the increment cannot be read");
    return { result: addUp(encodeCounter(sumOf(sum, -total)), round).answer };
  }

  /** The result is whether there is such a key. */
  async expire(key: Uint8Array, ttl: number, op: Backoffer): Done<boolean> {
    const outcome = await this.#update(key, { kind: UPDATE.renew, ttl }, op);
    if (outcome.kind === "written") return { result: true };
    return outcome.kind === "unchanged" ? { result: false } : undefined;
  }

  /** See PairAccess.ttl(). */
  async ttl(key: Uint8Array, op: Backoffer): Done<number | undefined> {
    const request = this.#updateRequest(key, { kind: UPDATE.look });
    const outcome = request && (await writeDirect(this.#context, undefined, request, op));
    if (outcome?.kind !== "unchanged") return undefined;
    const { seen } = outcome;
    return { result: seen.value && secondsLeft(expiryAt(seen.expiresTs), seen.ts) };
  }

  #updateRequest(key: Uint8Array, { kind, operand, ttl, value }: Update): DirectWrite | undefined {
    if (key.length + (value?.length ?? COUNTER_BYTES_MAX) > directBytesMax(this.#context)) return undefined;
    const route = directRoute(this.#context, [key]);
    if (route === undefined) return undefined;
    const life = ttl === undefined ? undefined : expiresTsOf({ afterSeconds: ttl }, 0n);
    const request = { context: route.context, key, kind, operand, value, life };
    const pack = (startTs: bigint | undefined): Uint8Array => packUpdate(startTs, request);
    return { route, path: DIRECT.update, key, pack, fenceKeys: () => [key] };
  }

  async #update(key: Uint8Array, update: Update, op: Backoffer): Promise<SettledOutcome> {
    const request = this.#updateRequest(key, update);
    return request === undefined ? WRITE_DECLINED : writeOnce(this.#context, request, op);
  }
}
