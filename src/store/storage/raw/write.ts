/**
 * Raw writes. Order of checks: API version, CF, key size, TTL, then context and keys right before
 * the write is submitted. swap_order.ts orders swaps with all other writes, whether those are marked for CAS or not.
 * Source: tikv src/storage/mod.rs raw_put … raw_compare_and_swap_atomic.
 */

import { assert, ok } from "../../../base/index.js";
import type { CfName, WriteBatch } from "../../../engine/index.js";
import { API_VERSION, dataKey, decodeRawValue, keyAppendTs } from "../../../format/codec/index.js";
import type { WriteFate } from "../../../format/region/index.js";
import type { RegionRouter, RequestHeader } from "../../raftstore/index.js";
import {
  type CasRequest,
  checkKeySize,
  decideCas,
  type RawCommand,
  rawCf,
  swappedValue,
  TTL_NOT_ENABLED,
  V2_TOMBSTONE,
} from "../../raw/index.js";
import { keyFailure } from "../errors.js";
import { keysFailure, rangeFailure } from "../region/key_check.js";
import { mayReachTxnData } from "../region/txn_reach.js";
import type { ReadReply, Reply, RequestContext } from "../request.js";
import { nextSlice, SLICE_ITEMS } from "../slices.js";
import type { LatchQueue } from "../txn/latches.js";
import type { CausalTs, Stamp } from "./causal_ts.js";
import { nowSeconds, observeCommand, type RawDeps, rangeVersionFailure, versionFailure } from "./context.js";
import { writeRangeDelete } from "./delete_range.js";
import { withStored } from "./stored.js";
import type { SwapOrder } from "./swap_order.js";
import type { RawPair } from "./types.js";

/** One change of an encoded key; `value` undefined = delete. */
interface Change {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

/** Returns the changes of the keys `[from, to)` of a write. */
type Changes = (from: number, to: number) => Change[];

/** A write that passed `checkForm`. */
interface CheckedWrite {
  readonly cf: CfName;
  readonly keys: readonly Uint8Array[];
  readonly userKeys: readonly Uint8Array[];
}

export interface CasResult {
  readonly swapped: boolean;
  readonly previous: Uint8Array | undefined;
}

export class RawWrites {
  constructor(
    private readonly deps: RawDeps,
    private readonly latches: LatchQueue,
    private readonly order: SwapOrder,
    private readonly causalTs: CausalTs,
    private readonly memory: RegionRouter["writeMemory"],
  ) {}

  async put(ctx: RequestContext, cf: string, pairs: readonly RawPair[], command: RawCommand): Promise<Reply<void>> {
    const checked = this.checkForm(command, ctx, cf, pairs.map(keyOf));
    if (!checked.ok) return checked;
    if (!this.deps.format.ttlEnabled && pairs.some((pair) => pair.ttl !== 0n)) {
      return keyFailure(TTL_NOT_ENABLED);
    }
    const { format, clock } = this.deps;
    const changes = (from: number, to: number): Change[] => {
      const now = nowSeconds(clock);
      return pairs.slice(from, to).map((pair, i) => ({
        key: checked.value.keys[from + i] as Uint8Array,
        value: format.encodeValue(pair.value, pair.ttl, now),
      }));
    };
    return this.run(command, ctx, checked.value, changes);
  }

  async delete(
    ctx: RequestContext,
    cf: string,
    keys: readonly Uint8Array[],
    command: RawCommand,
  ): Promise<Reply<void>> {
    const checked = this.checkForm(command, ctx, cf, keys);
    if (!checked.ok) return checked;
    const changes = (from: number, to: number): Change[] =>
      checked.value.keys.slice(from, to).map((key) => ({ key, value: undefined }));
    return this.run(command, ctx, checked.value, changes);
  }

  /** Deletes `[startKey, endKey)`; an empty end is the end of all keys, if the region reaches it. */
  async deleteRange(
    ctx: RequestContext,
    cfText: string,
    startKey: Uint8Array,
    endKey: Uint8Array,
  ): Promise<Reply<void>> {
    const command = "raw_delete_range";
    const { deps } = this;
    deps.onCommand(command);
    const tooLarge = checkKeySize([startKey, endKey], deps.options.maxKeySizeBytes);
    if (tooLarge !== undefined) return keyFailure(tooLarge);
    const refused = rangeVersionFailure(deps, ctx, command, [{ startKey, endKey }]);
    if (refused !== undefined) return refused;
    const cf = rawCf(cfText, deps.options.apiVersion);
    if ("error" in cf) return keyFailure(cf.error);
    const start = deps.format.encodeKey(startKey);
    const end = endKey.length === 0 ? endKey : deps.format.encodeKey(endKey);
    const peer = deps.kv.check(ctx);
    if (!peer.ok) return peer;
    if (end.length > 0 && Buffer.compare(start, end) >= 0) {
      return keyFailure(invalidDeleteRange(start, end));
    }
    const outside = rangeFailure(start, end, peer.value.region);
    if (outside !== undefined) return outside;
    const hasVersions = deps.options.apiVersion === API_VERSION.V2;
    const write = () => writeRangeDelete(deps, ctx, cf.cf, { start, end }, hasVersions);
    return this.timed(command, [start], () => this.order.write(ctx.regionId, "range", write));
  }

  compareAndSwap(ctx: RequestContext, cf: string, key: Uint8Array, request: CasRequest): Promise<Reply<CasResult>> {
    const command = "raw_compare_and_swap";
    const checked = this.checkForm(command, ctx, cf, [key]);
    if (!checked.ok) return Promise.resolve(checked);
    if (!this.deps.format.ttlEnabled && request.ttl !== 0n && request.ttl !== "keep") {
      return Promise.resolve(keyFailure(TTL_NOT_ENABLED));
    }
    const { clock, metrics } = this.deps;
    const { keys } = checked.value;
    const queued = clock.monotonicMs();
    const swap = async (): Promise<Reply<CasResult>> => {
      metrics.observeLatchWait(command, clock.monotonicMs() - queued);
      for (;;) {
        const reply = await this.swap(ctx, checked.value, request);
        if (reply !== "expired") return reply;
      }
    };
    // The latch keeps the TTL pass off the key.
    return this.timed(command, keys, () => this.order.swap(ctx.regionId, key, () => this.latches.with(keys, swap)));
  }

  /**
   * Closes an attempt at a write of `key`. The entry has no data, and is applied only while its region
   * has the key: so it follows every entry that can hold the attempt, through splits and merges too.
   */
  async close(ctx: RequestContext, key: Uint8Array, id: Uint8Array): Promise<Reply<WriteFate>> {
    const { format, kv } = this.deps;
    const refused = versionFailure(this.deps, ctx, "raw_put", [key]);
    if (refused !== undefined) return refused;
    const peer = kv.check(ctx);
    if (!peer.ok) return peer;
    const encoded = format.encodeKey(key);
    const outside = keysFailure([encoded], peer.value);
    if (outside !== undefined) return outside;
    const { region } = peer.value;
    const header = { closesWrite: id, ...ctx };
    const written = await kv.write(peer.value, header, kv.newBatch(), { frees: true });
    return written.ok ? ok(this.memory.fateOf(id, region, encoded)) : written;
  }

  /**
   * Decides a swap on what its key holds, and writes. In V2 its version lies on the same side of that
   * value's expiry as its answer says, so that a watch tells the same story. Returns "expired", and
   * writes nothing, if the value has expired while the swap waited for its timestamp.
   */
  private async swap(
    ctx: RequestContext,
    checked: CheckedWrite,
    request: CasRequest,
  ): Promise<Reply<CasResult> | "expired"> {
    const { format, clock } = this.deps;
    const read = await this.readForCas(ctx, checked);
    if (!read.ok) return read;
    // After the read, whose wait for a quorum or the disk must not shorten the life of the new value.
    const now = nowSeconds(clock);
    const { stored, term } = read.value;
    const { swapped, previous, write } = decideCas(format, stored, request, now);
    if (write === "none") return ok({ swapped, previous });
    const expiry = format.versioned && stored ? decodeRawValue(format.version, stored).expireTs : undefined;
    if (expiry !== undefined && previous === undefined) {
      const reached = await this.causalTs.reach(Number(expiry) * 1000);
      if (!reached.ok) return reached;
    }
    let hasExpired = false;
    // The term of the read: another leader since then may have written the key.
    const written = await this.stamped({ ...ctx, term }, (ofTerm, stamp) => {
      const then = stamp === undefined ? now : Math.max(now, nowSeconds(clock));
      hasExpired = previous !== undefined && expiry !== undefined && expiry <= then;
      if (hasExpired) return Promise.resolve(ok(undefined));
      const key = checked.keys[0] as Uint8Array;
      const value = write === "put" ? swappedValue(format, stored, request, then) : undefined;
      return this.submit(ofTerm, checked, () => [{ key, value }], stamp);
    });
    if (!written.ok) return written;
    return hasExpired ? "expired" : ok({ swapped, previous });
  }

  /** Reads the one key of a CAS on the leader, with the term in which it was read. */
  private readForCas(
    ctx: RequestContext,
    { cf, keys }: CheckedWrite,
  ): ReadReply<{ readonly stored: Uint8Array | undefined; readonly term: bigint }> {
    return this.deps.kv.readAsLeader(ctx, (peer) => {
      const outside = keysFailure(keys, peer) ?? this.deps.gate.keysRefusal(ctx, cf, keys);
      if (outside !== undefined) return outside;
      assert(peer.isLeader, "a swap writes in the term in which its store led and read");
      const { term } = peer;
      return withStored(this.deps, { ctx, peer, cf, keys }, ([stored]) => ok({ stored, term }));
    });
  }

  /** The checks that need neither context nor data. */
  private checkForm(
    command: RawCommand,
    ctx: RequestContext,
    cfText: string,
    userKeys: readonly Uint8Array[],
  ): Reply<CheckedWrite> {
    const { deps } = this;
    deps.onCommand(command);
    const refused = versionFailure(deps, ctx, command, userKeys);
    if (refused !== undefined) return refused;
    const cf = rawCf(cfText, deps.options.apiVersion);
    if ("error" in cf) return keyFailure(cf.error);
    const tooLarge = checkKeySize(userKeys, deps.options.maxKeySizeBytes);
    if (tooLarge !== undefined) return keyFailure(tooLarge);
    return ok({ cf: cf.cf, keys: userKeys.map(deps.format.encodeKey), userKeys });
  }

  private run(command: RawCommand, ctx: RequestContext, checked: CheckedWrite, changes: Changes): Promise<Reply<void>> {
    const submit = (): Promise<Reply<void>> =>
      this.stamped(ctx, (header, stamp) => this.submit(header, checked, changes, stamp));
    const write = mayReachTxnData(checked.cf, checked.keys) ? () => this.deps.gate.write(ctx, submit) : submit;
    return this.timed(command, checked.keys, () => this.order.write(ctx.regionId, checked.userKeys, write));
  }

  /** Calls `write`; in V2 with a timestamp, and with a header that carries the term of that. */
  private stamped(
    header: RequestHeader,
    write: (header: RequestHeader, stamp: Stamp | undefined) => Promise<Reply<void>>,
  ): Promise<Reply<void>> {
    const { kv, format } = this.deps;
    if (!format.versioned) return write(header, undefined);
    const leader = kv.check(header);
    if (!leader.ok) return Promise.resolve(leader);
    // The header names the region's version already. With the term too, the write is refused if
    // another store can have written its keys since the timestamp was taken.
    const ofTerm = { ...header, term: leader.value.term };
    return this.causalTs.with(leader.value, (stamp) => write(ofTerm, stamp));
  }

  /**
   * Checks context and keys and submits the changes, all in one turn; only the batch of a long list
   * is built in slices.
   */
  private async submit(
    header: RequestHeader,
    { cf, keys }: CheckedWrite,
    changes: Changes,
    stamp: Stamp | undefined,
  ): Promise<Reply<void>> {
    const ts = stamp?.ts;
    const { format, kv } = this.deps;
    assert(format.versioned === (ts !== undefined), "in V2 every write is a version");
    assert(ts === undefined || header.term > 0n, "a version carries the term of its timestamp");
    const batch = kv.newBatch();
    let frees = true;
    let from = 0;
    const add = (items: number): ReturnType<typeof kv.check> => {
      // The keys of earlier slices still lie in the region if the epoch is the same.
      const found = kv.check(header);
      if (!found.ok) return found;
      const outside = keysFailure(keys.slice(from, from + items), found.value);
      if (outside !== undefined) return outside;
      for (const change of changes(from, from + items)) {
        addChange(batch, cf, change, ts);
        frees &&= change.value === undefined;
      }
      from += items;
      return found;
    };
    let peer = add(SLICE_ITEMS);
    while (peer.ok && from < keys.length) {
      const added = await nextSlice(this.deps.scheduler, add);
      peer = added.ok ? kv.check(header) : added;
    }
    if (!peer.ok) return peer;
    return kv.write(peer.value, header, batch, { frees, place: stamp?.place });
  }

  private async timed<T>(
    command: RawCommand,
    keys: readonly Uint8Array[],
    action: () => Promise<Reply<T>>,
  ): Promise<Reply<T>> {
    const { clock, metrics } = this.deps;
    const started = clock.monotonicMs();
    const reply = await action();
    observeCommand(this.deps, command, keys, clock.monotonicMs() - started);
    if (!reply.ok) metrics.onRefused(command, reply.error);
    return reply;
  }
}

const keyOf = (pair: RawPair): Uint8Array => pair.key;

function addChange(batch: WriteBatch, cf: CfName, change: Change, ts: bigint | undefined): void {
  if (ts !== undefined) {
    // V2 deletes by writing a version, so that change feeds can see it.
    batch.put(cf, dataKey(keyAppendTs(change.key, ts)), change.value ?? V2_TOMBSTONE);
  } else if (change.value === undefined) {
    batch.delete(cf, dataKey(change.key));
  } else {
    batch.put(cf, dataKey(change.key), change.value);
  }
}

/** TiKV's text, keys as lists of bytes. */
function invalidDeleteRange(start: Uint8Array, end: Uint8Array): string {
  const show = (bytes: Uint8Array): string => `[${[...bytes].join(", ")}]`;
  return `invalid delete range command, start_key: ${show(start)}, end_key: ${show(end)}`;
}
