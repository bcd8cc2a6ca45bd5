/**
 * Single calls in one round trip, where the store takes their timestamps itself (StoreRpc.sendNow). It takes
 * them after the call has begun and before it ends, which is all that the complete path promises. Whatever
 * is unusual, such as a lock, a conflict or a changed region, has had no effect and is left to that path.
 * Hot path.
 */
import { keyInRange, MIB } from "../../../base/index.js";
import { type kvrpcpb, toBigInt } from "../../../pb/index.js";
import { mapKey } from "../../arguments.js";
import { type BeginOptions, LOCK_TTL_MS, TXN_BATCH_GET_KEYS_MAX } from "../../options/txn.js";
import type { WirePair } from "../../pairs/arguments.js";
import type { Backoffer } from "../../region/backoff.js";
import type { CachedRegion } from "../../region/cache.js";
import { regionErrorText } from "../../region/error.js";
import type { SendReply } from "../../rpc/batch_conn.js";
import { toMutations } from "../commit/plan.js";
import type { TxnClientContext } from "../context.js";
import { CommitUndeterminedError } from "../errors.js";
import { WINDOW_CALLS } from "../order/window.js";
import { UnionStore } from "../union_store.js";

/** Gets that share a request. Few, because the size of their values is not known at first. */
const GROUP_MAX = 64;
/** A larger write would hold up the store's other requests, so it goes in parts. */
const WRITE_BYTES_MAX = MIB / 4;
const NO_KEYS: ReadonlySet<string> = new Set();

type Value = Uint8Array | undefined;
/** The complete path of a get. */
type GetAlone = (key: Uint8Array, op: Backoffer) => Promise<Value>;

interface GetGroup {
  readonly keys: Uint8Array[];
  readonly answers: ((value: Value | Promise<Value>) => void)[];
}

export class OneTrip {
  readonly #context: TxnClientContext;
  readonly #getAlone: GetAlone;
  /** The groups that have not left yet. */
  readonly #groups = new Map<CachedRegion, GetGroup>();
  #gets = 0;

  constructor(context: TxnClientContext, getAlone: GetAlone) {
    this.#context = context;
    this.#getAlone = getAlone;
  }

  /**
   * Reads a key together with the others that are asked for before the next await. Returns undefined if the
   * get must go alone, as it must beyond WINDOW_CALLS.
   */
  get(key: Uint8Array): Promise<Value> | undefined {
    const region = this.#regionOf([key]);
    if (region === undefined || this.#gets >= WINDOW_CALLS) return undefined;
    let group = this.#groups.get(region);
    if (group === undefined || group.keys.length >= this.#context.parts.sizes.fit(GROUP_MAX)) {
      const op = this.#context.newOp();
      group = { keys: [], answers: [] };
      this.#groups.set(region, group);
      void this.#serve(region, group, op);
    }
    const { answers, keys } = group;
    this.#gets++;
    keys.push(key);
    return new Promise((resolve) => answers.push(resolve));
  }

  /** Returns the values by map key; undefined if the complete path must read them. */
  async read(
    keys: readonly Uint8Array[],
    op: Backoffer,
  ): Promise<Map<string, Uint8Array> | undefined> {
    if (keys.length > this.#context.parts.sizes.fit(TXN_BATCH_GET_KEYS_MAX)) return undefined;
    const region = this.#regionOf(keys);
    return region && this.#read(region, keys, op);
  }

  /** Commits in one phase. Returns false if the complete path must do it. Throws CommitUndetermined. */
  async write(
    puts: readonly WirePair[],
    deletes: readonly Uint8Array[],
    given: BeginOptions,
    op: Backoffer,
  ): Promise<boolean> {
    const { options, parts } = this.#context;
    if (given.pessimistic || !(given.onePc ?? options.onePc)) return false;
    const bytesMax = Math.min(WRITE_BYTES_MAX, options.entryBytesMax, options.txnBytesMax);
    const own = new UnionStore();
    for (const { key, ttl, value } of puts) {
      // An expiry counts from a timestamp.
      if (ttl || own.sizeBytes > bytesMax) return false;
      own.put(key, value, undefined);
    }
    for (const key of deletes) own.delete(key);
    if (own.sizeBytes > bytesMax) return false;
    const mutations = toMutations(own.writes(), NO_KEYS);
    const keys = mutations.map(({ key }) => key);
    const region = this.#regionOf(keys);
    if (region === undefined) return false;
    const primaryLock = keys[0] as Uint8Array;
    const body = {
      mutations,
      primaryLock,
      lockTtl: LOCK_TTL_MS,
      txnSize: keys.length,
      tryOnePc: true,
    };
    op.check();
    const reply = await parts.sender.sendNow(region, "Prewrite", body, op);
    if (reply?.ok !== true) {
      if (reply?.error.sent) throw undetermined(op, reply.error.message);
      return false;
    }
    const { onePcCommitTs, regionError } = reply.value as kvrpcpb.PrewriteResponse;
    if (regionError?.undeterminedResult) throw undetermined(op, regionErrorText(regionError));
    // Should a store lock the keys instead, nobody commits those locks, and they expire.
    return toBigInt(onePcCommitTs) !== 0n;
  }

  /** Returns the cached region that has all `keys`, unless timestamps must wait. */
  #regionOf(keys: readonly Uint8Array[]): CachedRegion | undefined {
    const [first] = keys;
    if (first === undefined || this.#context.holdsTimestamps) return undefined;
    const { locator, time } = this.#context.parts;
    const region = locator.cache.find(first, time.nowMs());
    if (region === undefined || keys.length === 1) return region;
    return keys.every((key) => keyInRange(key, region.startKey, region.endKey))
      ? region
      : undefined;
  }

  async #serve(region: CachedRegion, { answers, keys }: GetGroup, op: Backoffer): Promise<void> {
    await undefined;
    this.#groups.delete(region);
    const values = await this.#values(region, keys, op).catch(() => undefined);
    this.#gets -= keys.length;
    for (const [i, key] of keys.entries()) {
      answers[i]?.(values === undefined ? this.#getAlone(key, op.fork()) : values[i]);
    }
  }

  async #values(
    region: CachedRegion,
    keys: readonly Uint8Array[],
    op: Backoffer,
  ): Promise<Value[] | undefined> {
    if (keys.length > 1) {
      const found = await this.#read(region, keys, op);
      return found && keys.map((key) => found.get(mapKey(key)));
    }
    const reply = await this.#context.parts.sender.sendNow(
      region,
      "Get",
      { key: keys[0] as Uint8Array },
      op,
    );
    if (!isAnswered(reply)) return undefined;
    const { notFound, value } = reply.value as kvrpcpb.GetResponse;
    return [notFound ? undefined : value];
  }

  async #read(
    region: CachedRegion,
    keys: readonly Uint8Array[],
    op: Backoffer,
  ): Promise<Map<string, Uint8Array> | undefined> {
    const { sender, sizes } = this.#context.parts;
    const reply = await sender.sendNow(region, "BatchGet", { keys }, op);
    if (!isAnswered(reply)) return undefined;
    const found = new Map<string, Uint8Array>();
    let bytes = 0;
    for (const { error, key, value } of (reply.value as kvrpcpb.BatchGetResponse).pairs) {
      if (error !== null) return undefined;
      found.set(mapKey(key), value);
      bytes += key.length + value.length;
    }
    sizes.note(keys.length, bytes);
    return found;
  }
}

function isAnswered(reply: SendReply | undefined): reply is Extract<SendReply, { ok: true }> {
  return reply?.ok === true && reply.value.regionError === null && !reply.value.error;
}

/** The error has 0 as its start_ts, which only the store knows. */
function undetermined(op: Backoffer, why: string): CommitUndeterminedError {
  try {
    op.check();
  } catch (end) {
    return new CommitUndeterminedError(0n, end);
  }
  return new CommitUndeterminedError(0n, op.error("RUTILE:Client:Undetermined", why));
}
