/**
 * Draws a prewrite or commit, and the records that it meets. They suit each other except where a rare draw
 * makes one thing odd, so that most cases lie on the edge between the common and the unusual.
 */
import { compareBytes, type Prng, toHex } from "../../../src/base/index.js";
import { keyFromRaw, LOCK_TYPE, type Lock, newLock, newWrite, WRITE_TYPE } from "../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb } from "../../../src/format/pb/index.js";
import { MvccTxn } from "../../../src/store/mvcc/index.js";
import type { LeaderState, Message } from "./both_ways.js";

const { Op } = kvrpcpb;
const PREWRITTEN = [LOCK_TYPE.put, LOCK_TYPE.put, LOCK_TYPE.delete, LOCK_TYPE.lock];

export class RandomWrite {
  readonly stored = new MvccTxn(0n);
  readonly message: Message;
  readonly state: LeaderState;
  readonly shape: string;
  private readonly startTs: bigint;
  private readonly keys: Uint8Array[];
  private readonly inMemory = new Map<string, Lock>();

  constructor(private readonly prng: Prng) {
    this.startTs = prng.pick([126n, 1n << 32n, 450_000_000_000_000_000n, 1n << 63n]);
    const prefix = [...this.bytes(prng.pick([0, 0, 7, 8, 20, 120]))];
    const count = prng.ratio(1, 5) ? prng.pick([12, 13, 16, 60]) : prng.range(1, 4);
    const drawn = Array.from({ length: count }, () => Uint8Array.from([...prefix, ...this.bytes(prng.below(11))]));
    this.keys = [...new Map(drawn.map((key) => [toHex(key), key])).values()].sort(compareBytes);
    if (prng.ratio(1, 40)) this.keys.push(prng.pick(this.keys));
    const kind = prng.pick(["commit", "optimistic", "optimistic", "pessimistic"]);
    const way = kind === "commit" ? "" : prng.pick(["", "async", "onePc", "async onePc"]);
    this.shape = `${kind} ${way} ${this.keys.length > 12 ? "many" : "few"}`;
    const isCommit = kind === "commit";
    this.message = {
      isCommit,
      bytes: isCommit ? this.commit() : this.prewrite(kind === "pessimistic", way),
    };
    const memoryLocks = {
      get: (key: Uint8Array) => this.inMemory.get(toHex(key)),
      range: () => [],
    };
    this.state = {
      maxTs: this.near(),
      maxTsSynced: !prng.ratio(1, 30),
      gcSafePoint: prng.ratio(1, 20) ? this.near() : 0n,
      committedTs: prng.ratio(1, 20) ? this.near() : undefined,
      memoryLocks: this.inMemory.size > 0 ? memoryLocks : undefined,
    };
  }

  private isOdd(): boolean {
    return this.prng.ratio(1, 10 * this.keys.length);
  }

  private near(): bigint {
    return this.startTs + BigInt(this.prng.range(-1, 5));
  }

  private usually(ts: bigint): bigint {
    return this.isOdd() ? this.near() : ts;
  }

  private bytes(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => this.prng.pick([0, 0, 1, 0x61, 0xf7, 0xff]));
  }

  private lastChange(mayBeUnknown: boolean) {
    const known = [
      { ts: 0n, versions: 3n },
      { ts: 9n, versions: 127n },
    ];
    return mayBeUnknown ? { ts: 0n, versions: 0n } : this.prng.pick(known);
  }

  private lock(key: Uint8Array, usualType: Lock["type"], forUpdateTs: bigint): void {
    const { prng, startTs } = this;
    const type = this.isOdd() ? prng.pick(Object.values(LOCK_TYPE)) : usualType;
    const isPut = type === LOCK_TYPE.put;
    const lock = newLock({
      type,
      primary: prng.pick(this.keys),
      startTs: this.usually(startTs),
      ttl: prng.pick([0n, 100n, 20_000n]),
      shortValue: isPut && prng.ratio(3, 4) ? this.bytes(prng.pick([0, 5, 120, 255])) : undefined,
      forUpdateTs: this.usually(forUpdateTs),
      minCommitTs: this.usually(0n),
      useAsyncCommit: prng.ratio(1, 4),
      secondaries: this.keys.slice(0, prng.below(3)),
      rollbackTs: this.isOdd() ? [startTs + 2n] : [],
      lastChange: this.lastChange(prng.ratio(1, 2)),
      txnSource: prng.pick([0n, 0n, 300n]),
      generation: prng.pick([0n, 0n, 2n]),
      isLockedWithConflict: prng.ratio(1, 8),
      expiresTs: isPut && prng.ratio(1, 4) ? this.near() : 0n,
    });
    if (type === LOCK_TYPE.pessimistic && prng.ratio(1, 2)) this.inMemory.set(toHex(keyFromRaw(key)), lock);
    else this.stored.putLock(keyFromRaw(key), lock);
  }

  /** Stores versions of a key. Returns whether it has a value; undefined if the newest does not say. */
  private versions(key: Uint8Array, count: number): boolean | undefined {
    const { prng, startTs } = this;
    let exists: boolean | undefined = false;
    for (let age = count; age > 0; age--) {
      const type = prng.pick([WRITE_TYPE.put, WRITE_TYPE.put, ...Object.values(WRITE_TYPE)]);
      const expiresTs = type === WRITE_TYPE.put && prng.ratio(1, 2) ? this.near() : 0n;
      const gcFence = this.isOdd() ? prng.pick([0n, startTs]) : undefined;
      const fields = {
        type,
        startTs: 5n,
        expiresTs,
        gcFence,
        hasOverlappedRollback: prng.ratio(1, 5),
      };
      const write = newWrite({ lastChange: this.lastChange(this.isOdd()), ...fields });
      const commitTs = startTs - BigInt(age);
      this.stored.putWrite(keyFromRaw(key), age === 1 ? this.usually(commitTs) : commitTs, write);
      if (type === WRITE_TYPE.put) exists = expiresTs === 0n || expiresTs > startTs;
      else exists = type === WRITE_TYPE.delete ? false : undefined;
    }
    return exists;
  }

  private commit(): Uint8Array {
    const { keys, prng, startTs } = this;
    for (const key of keys) if (!this.isOdd()) this.lock(key, prng.pick(PREWRITTEN), prng.pick([0n, startTs]));
    const times = {
      startVersion: fromBigInt(startTs),
      commitVersion: fromBigInt(this.usually(startTs + 2n)),
    };
    const hints = prng.pick([{}, { commitRole: 2, primaryKey: this.bytes(9), useAsyncCommit: true }]);
    return kvrpcpb.CommitRequest.encode({
      context: { regionId: 2 },
      keys,
      ...times,
      ...hints,
    }).finish();
  }

  private mutation(key: Uint8Array, versionsMax: number): kvrpcpb.IMutation {
    const { prng } = this;
    const found = this.versions(key, prng.below(versionsMax + 1));
    if (versionsMax > 0 && prng.ratio(1, 3))
      this.stored.putWrite(
        keyFromRaw(Uint8Array.of(...key, 2)),
        this.near(),
        newWrite({ type: WRITE_TYPE.put, startTs: 5n }),
      );
    const exists = this.isOdd() ? prng.ratio(1, 2) : found;
    const inserts = exists === false ? [Op.Insert, Op.InsertExpiring] : [];
    const op = this.isOdd() ? prng.below(10) : prng.pick([Op.Put, Op.PutExpiring, Op.Del, Op.Lock, ...inserts]);
    return {
      op,
      key,
      value: this.bytes(prng.pick([0, 1, 10, 110, 255, 256, 400])),
      assertion: exists === undefined ? 0 : prng.pick([0, exists ? 1 : 2]),
      expiresTs: fromBigInt(op > 1000 ? this.near() : this.usually(0n)),
    };
  }

  private prewrite(isPessimistic: boolean, way: string): Uint8Array {
    const { keys, prng, startTs } = this;
    const forUpdateTs = isPessimistic ? startTs + 1n : 0n;
    const versionsMax = prng.pick([0, 1, 3, 3, keys.length > 12 && keys.length < 20 ? 80 : 2]);
    const actions = keys.map((key) => {
      const isHeld = isPessimistic && prng.ratio(2, 3);
      if (isHeld !== this.isOdd()) this.lock(key, LOCK_TYPE.pessimistic, forUpdateTs);
      return this.isOdd() ? prng.below(4) : Number(isHeld);
    });
    const constraint = {
      index: prng.below(keys.length + Number(this.isOdd())),
      expectedForUpdateTs: fromBigInt(prng.pick([forUpdateTs, this.near()])),
    };
    return kvrpcpb.PrewriteRequest.encode({
      context: {
        regionId: 2,
        isRetryRequest: prng.ratio(1, 10),
        txnSource: prng.pick([0, 0, 1, 1 << 20]),
      },
      mutations: keys.map((key) => this.mutation(key, versionsMax)),
      primaryLock: prng.pick([...keys, this.bytes(70)]),
      startVersion: fromBigInt(startTs),
      lockTtl: prng.pick([0, 3000]),
      skipConstraintCheck: prng.ratio(1, 10),
      pessimisticActions: isPessimistic ? actions.slice(Number(this.isOdd())) : [],
      txnSize: prng.pick([0, keys.length]),
      forUpdateTs: fromBigInt(forUpdateTs),
      minCommitTs: fromBigInt(prng.pick([0n, this.near()])),
      maxCommitTs: fromBigInt(prng.ratio(1, 6) ? this.near() : 0n),
      useAsyncCommit: way.includes("async"),
      secondaries: keys.slice(prng.below(3)),
      tryOnePc: way.includes("onePc"),
      assertionLevel: prng.pick([0, 1, 1, 1, 2]),
      forUpdateTsConstraints: prng.ratio(1, 4) ? [constraint] : [],
    }).finish();
  }
}
