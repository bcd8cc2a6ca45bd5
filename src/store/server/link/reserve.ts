/**
 * Serves the calls with which transactions of 0.5.0 queue up after a conflict. They send no locks of their own, so
 * the store takes pessimistic locks on their behalf, in the same queues as everybody else. Those locks have a start_ts
 * that commits nothing, and the run that follows may replace them (ProcessContext.reservedAs). Its keys are checked as
 * without them, so they may be lost at any time.
 *
 * The store cannot just decline these calls. Such a client would then retry without locks, and use up all its attempts
 * on a key for which later clients queue.
 */

import { assert, compareBytes, EMPTY_BYTES, equalBytes, rethrowAssertion } from "../../../base/index.js";
import { keyFromRaw } from "../../../format/codec/index.js";
import {
  DECLINED,
  type LinkAnswer,
  LOCKED_KEYS_MAX,
  NO_GRANT,
  PREFETCHED_KEYS_MAX,
  packGrant,
  type RenewRequest,
  type ReserveRequest,
} from "../../../rpc/link/index.js";
import { newExecDetails, type TxnStorage } from "../../storage/index.js";
import type { AcquirePessimisticLockRequest } from "../../txn/index.js";
import { answered } from "../rpc.js";
import { encodedKeys } from "../txn/requests.js";
import { giveBack, type LockCall, type Taken, take } from "./locks.js";
import { BATCH_GET, PREFETCHED_BYTES_MAX, readPairs, valuesOf } from "./reads.js";

/** Those clients expect an answer within this time, and renew four times as often. */
const WAIT_MS = 1000;
/** The locks outlive a dead client by this time. */
const TTL_MS = 2000;
/** Beyond so many keys the oldest reservations are forgotten, and their locks expire. */
const KEYS_MAX = 65_536;

interface Reservation {
  /** The start_ts of its locks, which keeps its place in the queues from call to call. */
  readonly lockTs: bigint;
  /** These two are on the monotonic clock. */
  readonly beganMs: number;
  expiresMs: number;
  /** The start_ts of the run that may replace the locks; the first run may too. */
  runTs: bigint;
  /** One of the keys, as the client names it in renewals. */
  key: Uint8Array;
  taken: Taken | undefined;
}

export class Reservations {
  /** By id, oldest first. */
  private readonly all = new Map<bigint, Reservation>();
  /** By runTs. */
  private readonly ids = new Map<bigint, bigint>();
  private keys = 0;

  constructor(
    private readonly txn: TxnStorage,
    private readonly clock: LockCall["clock"],
  ) {}

  /** Waits for the keys, in place of those that the transaction has. Answers with all that its next run needs. */
  async reserve(call: LockCall, request: ReserveRequest): Promise<LinkAnswer> {
    const { id, keys } = request;
    const [key] = keys;
    const lockTs = this.all.get(id)?.lockTs ?? (await call.timestamps(1));
    if (key === undefined || keys.length > LOCKED_KEYS_MAX || typeof lockTs !== "bigint") return DECLINED;
    const beganMs = this.all.get(id)?.beganMs ?? this.clock.monotonicMs();
    await this.end(id);
    const own: Reservation = {
      lockTs,
      beganMs,
      expiresMs: 0,
      runTs: id,
      key: new Uint8Array(key),
      taken: undefined,
    };
    const wanted = this.lockRequest(own, keys);
    const taken = await take(call, wanted);
    const isHeld = taken.results.length === wanted.keys.length && !call.caller.cancelled;
    const ts = isHeld ? await call.timestamps(1) : undefined;
    if (typeof ts === "bigint") {
      this.add(id, { ...own, taken });
      this.bind(id, ts);
      return this.grant(call, request, ts);
    }
    await giveBack(this.txn, lockTs, taken);
    // If the lock has not changed hands, its holder may be dead. Only the client can find that out, by its prewrite.
    // A conflict comes from a key that is held for another client (storage/lock/key_holds.ts).
    if (!taken.error?.locked?.durationToLastUpdateMs && !taken.error?.conflict) return DECLINED;
    this.add(id, own);
    return NO_GRANT;
  }

  async renew({ ends, id, key, runTs }: RenewRequest): Promise<LinkAnswer> {
    const own = this.all.get(id);
    // Access rules have judged the key, and not the id.
    if (own === undefined || !equalBytes(own.key, key)) return NO_GRANT;
    if (runTs !== undefined) this.bind(id, runTs);
    await (ends ? this.end(id) : this.prolong(own));
    return NO_GRANT;
  }

  /** A client does not end its reservation if one call has committed its transaction. Hot path. */
  onCommitted(startTs: bigint): void {
    // A lock that stays expires, and the next writer of its key meets whatever has failed here.
    if (this.all.size > 0) void this.end(this.ids.get(startTs) ?? startTs).catch(rethrowAssertion);
  }

  private lockRequest(own: Reservation, keys: readonly Uint8Array[]): AcquirePessimisticLockRequest {
    const sorted = keys
      .toSorted(compareBytes)
      .filter((key, i, all) => i === 0 || !equalBytes(key, all[i - 1] as Uint8Array));
    return {
      kind: "acquirePessimisticLock",
      keys: sorted.map((key) => ({ key: keyFromRaw(key), shouldNotExist: false })),
      primary: new Uint8Array(sorted[0] as Uint8Array),
      startTs: own.lockTs,
      forUpdateTs: own.lockTs,
      lockTtlMs: this.nextTtlMs(own),
      isFirstLock: true,
      waitTimeoutMs: WAIT_MS,
      returnValues: false,
      checkExistence: false,
      minCommitTs: 0n,
      lockOnlyIfExists: false,
      allowLockWithConflict: true,
      resourceGroupTag: EMPTY_BYTES,
    };
  }

  private nextTtlMs(own: Reservation): bigint {
    own.expiresMs = this.clock.monotonicMs() + TTL_MS;
    return BigInt(Math.ceil(own.expiresMs - own.beganMs));
  }

  private async prolong(own: Reservation): Promise<void> {
    const place = own.taken?.places[0];
    if (place === undefined || own.expiresMs - this.clock.monotonicMs() > TTL_MS / 2) return;
    const [primaryKey, adviseTtlMs] = [place.keys[0] as Uint8Array, this.nextTtlMs(own)];
    const beat = { primaryKey, startTs: own.lockTs, adviseTtlMs, minCommitTs: 0n };
    await this.txn.run(place.ctx, { kind: "txnHeartBeat", ...beat }, newExecDetails());
  }

  private grant({ admit, ctx }: LockCall, { id, keys, reads }: ReserveRequest, ts: bigint) {
    if (keys.length + reads.length > PREFETCHED_KEYS_MAX)
      return packGrant({ ts, changed: EMPTY_BYTES, read: DECLINED });
    const all = encodedKeys([...keys, ...reads]);
    return admit(BATCH_GET, () =>
      answered(readPairs(this.txn, ctx, all, ts, PREFETCHED_BYTES_MAX), (pairs) => {
        const newer = pairs?.filter((pair) => "commitTs" in pair && pair.commitTs > id) ?? [];
        const changed = Uint8Array.from(all.slice(0, keys.length), (wanted) =>
          Number(newer.some((pair) => equalBytes(pair.key, wanted))),
        );
        return packGrant({ ts, changed, read: valuesOf(all, pairs, PREFETCHED_BYTES_MAX) });
      }),
    );
  }

  private add(id: bigint, own: Reservation): void {
    this.forget(id);
    this.all.set(id, own);
    this.txn.reservedAs.set(id, own.lockTs);
    this.keys += keysOf(own);
    for (const oldest of this.all.keys()) {
      if (this.keys <= KEYS_MAX) break;
      this.forget(oldest);
    }
  }

  private bind(id: bigint, runTs: bigint): void {
    const own = this.all.get(id);
    if (own === undefined || this.txn.reservedAs.has(runTs)) return;
    if (own.runTs !== id) this.unbind(own.runTs);
    own.runTs = runTs;
    this.ids.set(runTs, id);
    this.txn.reservedAs.set(runTs, own.lockTs);
  }

  private unbind(ts: bigint): void {
    this.ids.delete(ts);
    this.txn.reservedAs.delete(ts);
  }

  private forget(id: bigint): Reservation | undefined {
    const own = this.all.get(id);
    if (own === undefined) return undefined;
    this.all.delete(id);
    for (const ts of [id, own.runTs]) this.unbind(ts);
    this.keys -= keysOf(own);
    assert(this.keys >= 0, "a reservation gives back what it has counted");
    return own;
  }

  private async end(id: bigint): Promise<void> {
    const own = this.forget(id);
    if (own?.taken !== undefined) await giveBack(this.txn, own.lockTs, own.taken);
  }
}

function keysOf({ taken }: Reservation): number {
  return 1 + (taken?.results.length ?? 0);
}
