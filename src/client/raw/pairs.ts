/**
 * The calls of a client on raw pairs, over any number of regions, against any server that speaks TiKV's protocol.
 * region/request.ts handles writes that get no response.
 */

import { EMPTY_BYTES, equalBytes } from "../../base/index.js";
import type { Addition } from "../../format/codec/index.js";
import { toNumberSaturating } from "../../format/pb/index.js";
import { mapKey } from "../arguments.js";
import { ClientError, refusal } from "../errors.js";
import type { KeyMode, WireRange } from "../key_mode.js";
import { BATCH_KEYS_MAX } from "../options/client.js";
import { NO_SNAPSHOT } from "../options/rules.js";
import type { PairAccess, Swap } from "../pairs/access.js";
import type { WirePair } from "../pairs/arguments.js";
import type { CasResult, RawChecksum } from "../pairs/types.js";
import { beforeEnd } from "../region/backoff.js";
import type { Keyed } from "../region/chunks.js";
import { RELOAD } from "../region/request.js";
import type { ScanPages, ScanPlan } from "../region/scan.js";
import { WatchBarrier } from "../region/watch_barrier.js";
import type { IncrementOptions, OperationOptions, PutOptions } from "../types.js";
import { Counters } from "./counters.js";
import { countRange, deleteRange, sumRange } from "./ranges.js";
import { type RawRequests, rawTtl } from "./requests.js";
import { deleteAll, KEY_LIMIT, putAll } from "./writes.js";

export class RawPairs implements PairAccess {
  readonly mode: KeyMode;
  readonly readRule = NO_SNAPSHOT;
  readonly #requests: RawRequests;
  readonly #counters: Counters;
  readonly #barrier: WatchBarrier;

  /** Writes wait at `barrier` while a watch of their keys is starting. */
  constructor(requests: RawRequests, barrier = new WatchBarrier()) {
    this.#barrier = barrier;
    this.mode = requests.parts.mode;
    this.#requests = requests;
    this.#counters = new Counters(requests);
  }

  async get(key: Uint8Array, options: OperationOptions): Promise<Uint8Array | undefined> {
    const { cf } = this.#requests.options;
    const response = await this.#requests.point("RawGet", key, { key, cf }, options);
    return response.notFound ? undefined : response.value;
  }

  async batchGet(keys: readonly Uint8Array[], options: OperationOptions): Promise<ReadonlyMap<string, Uint8Array>> {
    const found = new Map<string, Uint8Array>();
    const { cf } = this.#requests.options;
    const { sender, sizes } = this.#requests.parts;
    const limit = { ...KEY_LIMIT, itemsMax: sizes.fit(BATCH_KEYS_MAX) };
    const all = keys.map((key) => ({ key }));
    await this.#requests.chunks("RawBatchGet", all, limit, options, async (region, items, op) => {
      const body = { keys: items.map((item) => item.key), cf };
      const response = await sender.send(region, "RawBatchGet", body, op);
      if (response === RELOAD) return RELOAD;
      let bytes = 0;
      for (const { error, key, value } of response.pairs) {
        if (error !== null) throw refusal("RawBatchGet", error.abort || error.retryable);
        found.set(mapKey(key), value);
        bytes += key.length + value.length;
      }
      sizes.note(items.length, bytes);
      return response;
    });
    return found;
  }

  async put(key: Uint8Array, value: Uint8Array, options: PutOptions): Promise<void> {
    const { cf } = this.#requests.options;
    const body = { key, value, cf, ttl: rawTtl(options.ttlSeconds) };
    await this.#write([key], options, (rest) => this.#requests.point("RawPut", key, body, rest));
  }

  async delete(key: Uint8Array, options: OperationOptions): Promise<void> {
    const { cf } = this.#requests.options;
    const body = { key, cf };
    await this.#write([key], options, (rest) => this.#requests.point("RawDelete", key, body, rest));
  }

  write(puts: readonly WirePair[], deletes: readonly Keyed[], options: PutOptions): Promise<void> {
    const keys = [...puts, ...deletes].map(({ key }) => key);
    return this.#write(keys, options, (rest) => this.#writeAll(puts, deletes, rest));
  }

  /** Runs a write once it has passed the watch barrier, with the remaining timeout. */
  #write<T>(keys: readonly Uint8Array[], options: PutOptions, write: (options: PutOptions) => Promise<T>): Promise<T> {
    const opening = this.#barrier.opening(keys);
    if (opening === undefined) return write(options);
    const op = this.#requests.op(options);
    return beforeEnd(op, this.#requests.parts.time, opening).then(() => write({ ...options, timeoutMs: op.leftMs() }));
  }

  async #writeAll(puts: readonly WirePair[], deletes: readonly Keyed[], options: PutOptions): Promise<void> {
    if (deletes.length === 0) return putAll(this.#requests, puts, options);
    if (puts.length === 0) return deleteAll(this.#requests, deletes, options);
    // Assertions: the next line throws the first failure.
    const done = await Promise.allSettled([
      putAll(this.#requests, puts, options),
      deleteAll(this.#requests, deletes, options),
    ]);
    for (const result of done) if (result.status === "rejected") throw result.reason;
  }

  increment(key: Uint8Array, addition: Addition, options: IncrementOptions): Promise<bigint> {
    return this.#write([key], options, (rest) => this.#counters.add(key, addition, rest));
  }

  /** Stores compare bytes, so a value that is equal but encoded differently needs a second request. */
  async swap(swap: Swap, given: PutOptions): Promise<CasResult> {
    // A copy: the caller may change its object between two requests.
    const options = { ...given };
    const op = this.#requests.op(options);
    let result = await this.#swapBytes(swap, options);
    while (!result.swapped && swap.matches(result.previous)) {
      const again = { ...swap, expected: result.previous };
      result = await this.#swapBytes(again, { ...options, timeoutMs: op.leftMs() });
    }
    const { previous, swapped } = result;
    if (swapped && swap.value === undefined && previous !== undefined)
      await this.#confirmDeleted(swap.key, previous, { ...options, timeoutMs: op.leftMs() });
    return result;
  }

  /** A TiKV that does not know the field `delete` reports success too, and writes the value again. */
  async #confirmDeleted(key: Uint8Array, value: Uint8Array, options: PutOptions): Promise<void> {
    if (!this.#requests.parts.sender.hasForeignStore) return;
    const undetermined = (text: string, cause?: unknown): ClientError =>
      new ClientError("RUTILE:Client:Undetermined", text, {
        remedy: "If the store cannot delete with compare-and-swap, use delete().",
        cause,
      });
    const left = await this.get(key, options).catch((cause: unknown) => {
      throw undetermined("the read that confirms a deleting compare-and-swap failed", cause);
    });
    if (left === undefined || !equalBytes(left, value)) return;
    throw undetermined(
      "the key still has its value after a deleting compare-and-swap: either the store cannot delete with " +
        "compare-and-swap and has kept the value without its expiry, or another client has written the key again",
    );
  }

  async #swapBytes({ expected, key, value }: Omit<Swap, "matches">, options: PutOptions): Promise<CasResult> {
    // A store that does not know the field `delete` writes this, so a deletion sends the old value.
    const sent = value ?? expected;
    if (sent === undefined) {
      const previous = await this.get(key, options);
      return { swapped: previous === undefined, previous };
    }
    const body = {
      key,
      value: sent,
      previousNotExist: expected === undefined,
      previousValue: expected ?? EMPTY_BYTES,
      cf: this.#requests.options.cf,
      ttl: rawTtl(options.ttlSeconds),
      ...(value === undefined && { delete: true }),
    };
    const response = await this.#write([key], options, (rest) =>
      this.#requests.point("RawCompareAndSwap", key, body, rest),
    );
    const previous = response.previousNotExist ? undefined : response.previousValue;
    return { swapped: response.succeed, previous };
  }

  async ttl(key: Uint8Array, options: OperationOptions): Promise<number | undefined> {
    const body = { key, cf: this.#requests.options.cf };
    const response = await this.#requests.point("RawGetKeyTTL", key, body, options);
    return response.notFound ? undefined : toNumberSaturating(response.ttl);
  }

  /** The protocol has no command for this: swaps the value for itself, with the new TTL. */
  async expire(key: Uint8Array, ttlSeconds: number, options: OperationOptions): Promise<boolean> {
    const op = this.#requests.op(options);
    for (let value = await this.get(key, options); value !== undefined;) {
      const step = { ...options, ttlSeconds, timeoutMs: op.leftMs() };
      const { previous, swapped } = await this.#swapBytes({ key, expected: value, value }, step);
      if (swapped) return true;
      value = previous;
    }
    return false;
  }

  scan(plan: ScanPlan, options: OperationOptions, reverse: boolean): ScanPages {
    return this.#requests.scan(plan, options, reverse);
  }

  deleteRange(range: WireRange, limit: number, options: OperationOptions): Promise<void> {
    return deleteRange(this.#requests, range, limit, options);
  }

  count(range: WireRange, limit: number, options: OperationOptions): Promise<number> {
    return countRange(this.#requests, range, limit, options);
  }

  checksum(range: WireRange, limit: number, options: OperationOptions): Promise<RawChecksum> {
    return sumRange(this.#requests, range, limit, options);
  }
}
