/**
 * Random requests of BatchCommands, raw and transactional, good and bad, that two stores must
 * answer alike however they serve them. What arrives in one message is concurrent; so that its
 * outcome does not depend on the order, each key of a message has one writer and no other reader,
 * and reads that may see several keys come without writes.
 */
import type { Prng } from "../../../src/base/index.js";
import { fromBigInt, kvrpcpb, type tikvpb } from "../../../src/format/pb/index.js";

type Request = tikvpb.BatchCommandsRequest.IRequest;
type Context = kvrpcpb.IContext;
type Kind = "raw" | "txn";

const { APIVersion, Assertion, AssertionLevel, IsolationLevel, Op } = kvrpcpb;
const KEYS_A_SIDE = 16;
/** Keys that one request may take. */
const KEYS_A_REQUEST = 4;
/** Above all timestamps of a PD that starts, below what its clock allows. */
const FIRST_TS = 1_000_000n;
const TS_A_MESSAGE = 1000n;
const u64 = fromBigInt;

/** Which regions there are: keys below `border` are the first one's. */
export interface Regions {
  readonly border: string;
  readonly contexts: readonly [Context, Context];
  /** What all keys of a kind start with; `border` has its prefix too. */
  readonly prefixes: Readonly<Record<Kind, string>>;
}

/** The transaction that used a key last. */
interface Txn {
  readonly startTs: bigint;
  readonly primary: string;
  readonly forUpdateTs: bigint;
}

export class RandomRequests {
  /**
   * What max_ts is before a message. Its requests raise it no further, so that none decides what
   * the others are told; what they commit is above.
   */
  private maxTs = FIRST_TS;
  /** Transactions that the message began. */
  private begun = 0;
  private readonly txns = new Map<string, Txn>();
  /** Keys that no request of the message has yet. */
  private free: Readonly<Record<Kind, string[]>> = { raw: [], txn: [] };

  constructor(
    private readonly prng: Prng,
    private readonly regions: Regions,
    /** Longest key that the stores take. */
    private readonly keyMax: number,
    /** Largest write that they take. */
    private readonly entryMax: number,
  ) {}

  /** A read that raises max_ts for the next message. */
  raise(): Request {
    this.maxTs += TS_A_MESSAGE;
    this.begun = 0;
    const key = `${this.regions.prefixes.txn}b`;
    const context = this.regions.contexts[this.side(key)] as Context;
    return { Get: { context, key: bytes(key), version: u64(this.maxTs) } };
  }

  /** The requests of one message. */
  message(): Request[] {
    const { prng } = this;
    this.free = { raw: this.keysOf("raw"), txn: this.keysOf("txn") };
    const free = Object.values(this.free);
    for (const keys of free) prng.shuffle(keys);
    if (prng.ratio(1, 20)) return [this.wide()];
    const count = prng.pick([1, 2, 5, 40]);
    const makers = prng.ratio(1, 3) ? this.reads : this.writes;
    const out: Request[] = [];
    const hasKeys = (): boolean => free.every(({ length }) => length >= KEYS_A_REQUEST);
    while (out.length < count && hasKeys()) out.push(prng.pick(makers)());
    return out;
  }

  private readonly reads: readonly (() => Request)[] = [
    () => ({ Get: this.get(this.any("txn")) }),
    () => ({ Get: this.get(this.any("txn")) }),
    () => ({ BatchGet: { ...this.manyKeys("txn"), version: this.version() } }),
    () => ({ Scan: { ...this.range("txn"), version: this.version(), sampleStep: this.few() } }),
    () => ({ ScanLock: { ...this.range("txn"), maxVersion: this.version() } }),
    () => ({ RawGet: this.rawKey(this.any("raw")) }),
    () => ({ RawGet: this.rawKey(this.any("raw")) }),
    () => ({ RawBatchGet: { ...this.manyKeys("raw"), cf: this.cf() } }),
    () => ({ RawScan: { ...this.range("raw"), cf: this.cf() } }),
  ];

  private readonly writes: readonly (() => Request)[] = [
    () => ({ Get: this.get(this.take("txn")) }),
    () => ({ RawGet: this.rawKey(this.take("raw")) }),
    () => {
      const ttl = this.prng.ratio(1, 4) ? this.few() : 0;
      return { RawPut: { ...this.rawKey(this.take("raw")), value: this.value(), ttl } };
    },
    () => ({ RawPut: { ...this.rawKey(this.take("raw")), value: this.value() } }),
    () => ({ RawDelete: this.rawKey(this.take("raw")) }),
    () => this.rawBatchPut(),
    () => {
      const keys = this.takeSome("raw");
      return { RawBatchDelete: { context: this.contextOf(keys[0]), keys: keys.map(bytes) } };
    },
    () => this.prewrite(),
    () => this.prewrite(),
    () => this.prewrite(),
    () => this.commit(),
    () => this.commit(),
    () => this.pessimisticLock(),
    () => {
      const [key, txn] = this.takeTxn();
      const forUpdateTs = u64(txn.forUpdateTs);
      const keys = [bytes(key)];
      return { PessimisticRollback: { ...this.started(key, txn), forUpdateTs, keys } };
    },
    () => {
      const [key, txn] = this.takeTxn();
      return { BatchRollback: { ...this.started(key, txn), keys: [bytes(key)] } };
    },
    () => {
      const [key, txn] = this.takeTxn();
      const currentTs = this.prng.ratio(1, 2) ? 0 : u64(this.maxTs);
      return { Cleanup: { ...this.started(key, txn), key: bytes(key), currentTs } };
    },
    () => {
      const [key, txn] = this.takeTxn();
      const adviseLockTtl = 2_000_000;
      return {
        TxnHeartBeat: { ...this.started(key, txn), primaryLock: bytes(key), adviseLockTtl },
      };
    },
    () => this.checkTxnStatus(),
    () => {
      const [key, txn] = this.takeTxn();
      return { CheckSecondaryLocks: { ...this.started(key, txn), keys: [bytes(key)] } };
    },
    () => {
      const [key, txn] = this.takeTxn();
      const commitVersion = this.prng.ratio(1, 2) ? 0 : this.commitTs();
      return { ResolveLock: { ...this.started(key, txn), commitVersion, keys: [bytes(key)] } };
    },
    () => this.prng.pick<Request>([{}, { Empty: { testId: 7 } }, { Flush: {} }, { GC: {} }]),
  ];

  /** A command that may touch any key. */
  private wide(): Request {
    const [key, txn] = this.takeTxn();
    const { startTs } = txn;
    const context = this.contextOf(key);
    const { raw } = this.regions.prefixes;
    return this.prng.pick<Request>([
      { ResolveLock: { context, startVersion: u64(startTs), commitVersion: this.commitTs() } },
      { ResolveLock: { context, txnInfos: [{ txn: u64(startTs), status: 0 }] } },
      { RawDeleteRange: { context, startKey: bytes(`${raw}a`), endKey: bytes(`${raw}a3`) } },
      {
        RawBatchScan: { context, ranges: [{ startKey: bytes(`${raw}a`) }], eachLimit: this.few() },
      },
    ]);
  }

  private prewrite(): Request {
    const { prng } = this;
    const keys = this.takeSome("txn");
    const [primary] = keys;
    const isLate = prng.ratio(1, 4);
    const known = this.txns.get(primary);
    const isPessimistic = known !== undefined && known.forUpdateTs > 0n;
    const startTs = isPessimistic ? known.startTs : isLate ? this.past() : this.begin();
    const forUpdateTs = isPessimistic ? known.forUpdateTs : 0n;
    for (const key of keys) this.txns.set(key, { startTs, primary, forUpdateTs: 0n });
    const ops = [Op.Put, Op.Put, Op.Put, Op.Del, Op.Lock, Op.Insert, Op.CheckNotExists];
    const mutations = keys.map((key) => ({
      op: prng.ratio(1, 40) ? Op.Rollback : prng.pick(ops),
      key: bytes(key),
      value: this.value(),
      assertion: prng.ratio(1, 8) ? prng.pick([Assertion.Exist, Assertion.NotExist]) : 0,
    }));
    const useAsyncCommit = prng.ratio(1, 4);
    return {
      Prewrite: {
        context: this.contextOf(primary),
        mutations,
        primaryLock: bytes(primary),
        startVersion: u64(startTs),
        lockTtl: prng.pick([0, 3, 1_000_000]),
        txnSize: keys.length,
        forUpdateTs: u64(forUpdateTs),
        pessimisticActions: isPessimistic ? keys.map(() => prng.below(3)) : [],
        useAsyncCommit,
        secondaries: useAsyncCommit ? keys.slice(1).map(bytes) : [],
        tryOnePc: prng.ratio(1, 3),
        maxCommitTs: prng.ratio(1, 8) ? u64(this.maxTs + BigInt(this.few())) : 0,
        assertionLevel: prng.pick([AssertionLevel.Off, AssertionLevel.Off, AssertionLevel.Strict]),
        ...(prng.ratio(1, 20) && { txnFileChunks: [1] }),
      },
    };
  }

  private commit(): Request {
    const [key, txn] = this.takeTxn();
    const commitVersion = this.prng.ratio(1, 10) ? u64(txn.startTs) : this.commitTs();
    return { Commit: { ...this.started(key, txn), keys: [bytes(key)], commitVersion } };
  }

  /** Never waits for a lock, because the end of a wait depends on the clock. */
  private pessimisticLock(): Request {
    const { prng } = this;
    const key = this.take("txn");
    const startTs = prng.ratio(1, 8) ? this.past() : this.begin();
    const forUpdateTs = prng.ratio(1, 2) ? startTs : this.maxTs;
    this.txns.set(key, { startTs, primary: key, forUpdateTs });
    return {
      PessimisticLock: {
        context: this.contextOf(key),
        mutations: [{ op: Op.PessimisticLock, key: bytes(key) }],
        primaryLock: bytes(key),
        startVersion: u64(startTs),
        forUpdateTs: u64(forUpdateTs),
        lockTtl: 1_000_000,
        waitTimeout: -1,
        returnValues: prng.ratio(1, 2),
        checkExistence: prng.ratio(1, 2),
      },
    };
  }

  private checkTxnStatus(): Request {
    const [key, { startTs }] = this.takeTxn();
    const { prng } = this;
    return {
      CheckTxnStatus: {
        context: this.contextOf(key),
        primaryKey: bytes(key),
        lockTs: u64(startTs),
        callerStartTs: u64(this.maxTs),
        currentTs: u64(prng.pick([0n, this.maxTs])),
        rollbackIfNotExist: prng.ratio(1, 2),
      },
    };
  }

  private rawBatchPut(): Request {
    const keys = this.takeSome("raw");
    const pairs = keys.map((key) => ({ key: bytes(key), value: this.value() }));
    const ttls = this.prng.pick<number[]>([[], [5], keys.map(() => 7), [1, 2, 3, 4, 5, 6, 7]]);
    return { RawBatchPut: { context: this.contextOf(keys[0]), pairs, ttls, cf: this.cf() } };
  }

  private get(key: string): kvrpcpb.IGetRequest {
    const needCommitTs = this.prng.ratio(1, 10);
    return { context: this.contextOf(key), key: bytes(key), version: this.version(), needCommitTs };
  }

  private rawKey(key: string) {
    return { context: this.contextOf(key), key: bytes(key), cf: this.cf() };
  }

  private manyKeys(kind: Kind) {
    const count = this.prng.pick([0, 1, 3, 30]);
    const first = this.any(kind);
    const keys = Array.from({ length: count }, (_, i) => (i === 0 ? first : this.any(kind)));
    const isHere = (key: string): boolean => this.side(key) === this.side(first);
    const inRegion = this.prng.ratio(1, 10) ? keys : keys.filter(isHere);
    return { context: this.contextOf(first), keys: inRegion.map(bytes) };
  }

  private range(kind: Kind) {
    const { prng } = this;
    const [start, end] = [this.any(kind), this.any(kind)];
    const startKey = prng.ratio(1, 4) ? "" : start;
    const endKey = prng.ratio(1, 4) ? "" : end;
    const limit = prng.pick([0, 1, 5, 1000]);
    const options = { keyOnly: prng.ratio(1, 4), reverse: prng.ratio(1, 3), limit };
    return {
      context: this.contextOf(start),
      startKey: bytes(startKey),
      endKey: bytes(endKey),
      ...options,
    };
  }

  private started(key: string, { startTs }: Txn) {
    return { context: this.contextOf(key), startVersion: u64(startTs) };
  }

  private side(key: string): 0 | 1 {
    return key < this.regions.border ? 0 : 1;
  }

  /** The context of a key's region, or one that is wrong, or unusual. */
  private contextOf(key: string): Context | null {
    const { prng } = this;
    const context = this.regions.contexts[this.side(key)] as Context;
    if (prng.ratio(9, 10)) return context;
    const { regionEpoch, peer } = context;
    const epoch = (change: object) => ({ ...context, regionEpoch: { ...regionEpoch, ...change } });
    return prng.pick<Context | null>([
      null,
      this.regions.contexts[1 - this.side(key)] as Context,
      { ...context, regionId: 77 },
      { ...context, regionId: u64((1n << 64n) - 1n) },
      { ...context, peer: { ...peer, storeId: 99 } },
      { ...context, peer: { ...peer, id: 99 } },
      { ...context, peer: null },
      epoch({ version: 1 }),
      epoch({ version: 1000 }),
      epoch({ confVer: 1000 }),
      { ...context, regionEpoch: null },
      { ...context, term: 1 },
      { ...context, term: 1000 },
      {
        ...context,
        apiVersion: prng.pick([APIVersion.V1, APIVersion.V1TTL, APIVersion.V2, -1 as never]),
      },
      { ...context, replicaRead: true },
      { ...context, staleRead: true },
      { ...context, isolationLevel: prng.pick([IsolationLevel.RC, IsolationLevel.RCCheckTS]) },
      { ...context, resolvedLocks: this.startTimes(), committedLocks: this.startTimes() },
      { ...context, isRetryRequest: true, txnSource: 3, requestSource: "test", taskId: 5 },
      { ...context, keyspaceId: 3, notFillCache: true, clusterId: 0 },
    ]);
  }

  private startTimes() {
    return [...this.txns.values()].slice(0, this.few()).map(({ startTs }) => u64(startTs));
  }

  private any(kind: Kind): string {
    const { prng } = this;
    if (!prng.ratio(1, 40)) return prng.pick(this.keysOf(kind));
    // Keys at the edges of API V2's raw keys.
    return prng.pick(["", "q", "r", "s", this.tooLong(kind)]);
  }

  private keysOf(kind: Kind): string[] {
    return KEYS[kind].map((key) => this.regions.prefixes[kind] + key);
  }

  private tooLong(kind: Kind): string {
    return this.regions.prefixes[kind] + "a".repeat(this.keyMax + 1);
  }

  /** Takes a key for one request of the message. */
  private take(kind: Kind): string {
    // Others may have the one that is too long, too: nothing is written to it.
    return this.prng.ratio(1, 40) ? this.tooLong(kind) : (this.free[kind].pop() as string);
  }

  private takeSome(kind: Kind): [string, ...string[]] {
    const first = this.take(kind);
    const more = Array.from({ length: this.prng.below(KEYS_A_REQUEST) }, () => this.take(kind));
    const isHere = (key: string): boolean => this.side(key) === this.side(first);
    return [first, ...(this.prng.ratio(1, 10) ? more : more.filter(isHere))];
  }

  private takeTxn(): [string, Txn] {
    const key = this.take("txn");
    const known = this.prng.ratio(1, 10) ? undefined : this.txns.get(key);
    return [key, known ?? { startTs: this.past(), primary: key, forUpdateTs: 0n }];
  }

  private begin(): bigint {
    return this.maxTs - BigInt(this.begun++);
  }

  private commitTs() {
    return u64(this.maxTs + 1n + BigInt(this.few()));
  }

  private past(): bigint {
    return this.maxTs - BigInt(this.prng.below(5000));
  }

  private version() {
    return u64(this.prng.ratio(1, 2) ? this.maxTs : this.past());
  }

  private cf(): string {
    return this.prng.ratio(1, 20) ? this.prng.pick(["default", "none"]) : "";
  }

  private few(): number {
    return this.prng.below(4);
  }

  private value(): Uint8Array {
    const { prng } = this;
    const length = prng.ratio(1, 40) ? this.entryMax : prng.pick([0, 1, 30, 255, 256, 3000]);
    return Buffer.alloc(length, 65 + prng.below(26));
  }
}

const KEYS: Readonly<Record<Kind, readonly string[]>> = {
  raw: keysBelow(["a", "x"]),
  txn: keysBelow(["b", "y"]),
};

function keysBelow(prefixes: readonly string[]): string[] {
  return prefixes.flatMap((prefix) => Array.from({ length: KEYS_A_SIDE }, (_, i) => `${prefix}${i}`));
}

function bytes(key: string): Uint8Array {
  return Buffer.from(key);
}
