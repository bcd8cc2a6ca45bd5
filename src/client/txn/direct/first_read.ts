/**
 * A snapshot that has no timestamp yet. Its first read brings one from the store, and so saves the trip to PD. Where
 * no direct call can, PD is asked after all. Hot path.
 *
 * Invariant: all reads are at one timestamp, which was taken after the snapshot was made.
 */
import { kvrpcpb } from "../../../format/pb/index.js";
import {
  DIRECT,
  firstAnswerOf,
  packPage,
  packRead,
  type ReadAnswer,
} from "../../../rpc/link/index.js";
import type { Backoffer } from "../../region/backoff.js";
import type { DirectRoute } from "../../region/request.js";
import { lastOfFull, type ReadPage, type ScanDeps, scanBounds } from "../../region/scan.js";
import type { TxnClientContext } from "../context.js";
import type { Entry, Expiry } from "../expiry.js";
import { byMapKey, entryIn, type Reader, type SnapshotReader } from "../snapshot_reader.js";
import { mayCallDirect, noteFailure, readRoute, valuesIn } from "./calls.js";

export class FirstRead implements Reader {
  readonly #context: TxnClientContext;
  readonly #begin: (ts: bigint) => SnapshotReader;
  #reader: SnapshotReader | undefined;
  /** The end of the one request for the timestamp that is under way. It never rejects. */
  #taking: Promise<unknown> | undefined;

  /** `begin` is called once, with the timestamp. */
  constructor(context: TxnClientContext, begin: (ts: bigint) => SnapshotReader) {
    this.#context = context;
    this.#begin = begin;
  }

  /** Returns the reader at the timestamp. If the call that takes it fails, the next one tries. */
  async ready(op: Backoffer): Promise<SnapshotReader> {
    while (this.#reader === undefined) {
      if (this.#taking !== undefined) await op.join(this.#taking);
      else await this.#take(this.#context.timestamp(op), (ts) => this.#beginAt(ts));
    }
    return this.#reader;
  }

  async get(key: Uint8Array, op: Backoffer): Promise<Uint8Array | undefined> {
    const answer = await this.#readKeys([key], op);
    return answer ? answer.values[0] : (await this.ready(op)).get(key, op);
  }

  async getEntry(key: Uint8Array, op: Backoffer): Promise<Entry | undefined> {
    const answer = await this.#readKeys([key], op);
    return answer ? entryIn(answer) : (await this.ready(op)).getEntry(key, op);
  }

  async batchGet(keys: readonly Uint8Array[], op: Backoffer): Promise<Map<string, Uint8Array>> {
    const answer = await this.#readKeys(keys, op);
    return answer ? byMapKey(keys, answer.values) : (await this.ready(op)).batchGet(keys, op);
  }

  async secondsLeft(expiry: Expiry, op: Backoffer): Promise<number> {
    return (await this.ready(op)).secondsLeft(expiry, op);
  }

  scanDeps(
    keyOnly: boolean,
    reverse: boolean,
    newOp: () => Backoffer,
    needExpiry = false,
  ): ScanDeps {
    const { locator, sender, sizes } = this.#context.parts;
    const readPage: ReadPage = async (region, range, limit, op) => {
      const mayBeFirst = this.#isUntouched && !needExpiry && mayCallDirect(this.#context);
      const route = mayBeFirst ? sender.directRoute(region) : undefined;
      if (route !== undefined) {
        const { endKey, startKey } = scanBounds(range, reverse);
        const request = packPage({
          context: route.context,
          startKey,
          endKey,
          limit,
          keyOnly,
          reverse,
        });
        const read = await this.#first(route, DIRECT.scan, request, range.start, op);
        const pairs = read && pairsIn(read);
        if (pairs)
          return {
            pairs,
            lastKey: lastOfFull(
              pairs.map(({ key }) => key),
              limit,
            ),
          };
      }
      const reader = await this.ready(op);
      return reader
        .scanDeps(keyOnly, reverse, newOp, needExpiry)
        .readPage(region, range, limit, op);
    };
    return { locator, sizes: keyOnly ? undefined : sizes, newOp, readPage };
  }

  get #isUntouched(): boolean {
    return this.#reader === undefined && this.#taking === undefined;
  }

  async #readKeys(keys: readonly Uint8Array[], op: Backoffer): Promise<ReadAnswer | undefined> {
    const route = this.#isUntouched ? readRoute(this.#context, keys) : undefined;
    if (route === undefined) return undefined;
    const request = packRead({ context: route.context, ts: undefined, keys });
    const read = await this.#first(route, DIRECT.begin, request, keys[0] as Uint8Array, op);
    const answer = read && valuesIn(this.#context, keys, read);
    if (answer) this.#reader?.noteExpiries(keys, answer);
    return answer;
  }

  /** Makes a call that brings the timestamp. Returns what it has read, if it has brought one. */
  #first(
    route: DirectRoute,
    path: string,
    request: Uint8Array,
    key: Uint8Array,
    op: Backoffer,
  ): Promise<Uint8Array | undefined> {
    const context = this.#context;
    return this.#take(context.parts.sender.sendDirect(route, path, request, key, op), (reply) => {
      const answer = reply.ok ? firstAnswerOf(reply.value) : noteFailure(op, route, reply.error);
      if (answer === undefined) return undefined;
      context.onTimestamp(answer.ts);
      this.#beginAt(answer.ts);
      return answer.read;
    });
  }

  #take<T, R>(asked: Promise<T>, use: (answer: T) => R): Promise<R> {
    const taken = asked.then(use);
    const end = (): void => {
      this.#taking = undefined;
    };
    this.#taking = taken.then(end, end);
    return taken;
  }

  #beginAt(ts: bigint): void {
    this.#reader = this.#begin(ts);
  }
}

/** Returns undefined if the scan has met an error or a lock. */
function pairsIn(read: Uint8Array): readonly kvrpcpb.KvPair[] | undefined {
  const { error, pairs, regionError } = kvrpcpb.ScanResponse.decode(read);
  const isPlain = error === null && regionError === null && pairs.every((it) => it.error === null);
  return isPlain ? pairs : undefined;
}
