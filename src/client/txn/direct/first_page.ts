/**
 * A scan that gets its timestamp from the store with the first page, which saves a round trip to PD. If no direct call
 * is possible, it asks PD. Hot path.
 *
 * Invariant: all pages are read at one timestamp, which was taken after the scan began.
 */

import { assert } from "../../../base/index.js";
import { kvrpcpb } from "../../../format/pb/index.js";
import { DIRECT, firstPageResponseOf, type Lookups, type Part, packPage } from "../../../rpc/link/index.js";
import { RESPONSE_BYTES } from "../../options/client.js";
import type { Backoffer } from "../../region/backoff.js";
import {
  lastOfFull,
  type Page,
  type PagePair,
  type ReadPage,
  type ScanDeps,
  scanBounds,
  summedPage,
} from "../../region/scan.js";
import type { TxnClientContext } from "../context.js";
import type { LockResolver } from "../lock/resolver.js";
import { type ScanNeeds, SnapshotReader } from "../snapshot_reader.js";
import { noteFailure, valuesIn } from "./calls.js";
import { mayCallDirect } from "./routes.js";

/** Returns a reader at `ts`, and holds GC back until `release`. */
export function heldReader(
  ts: bigint,
  context: TxnClientContext,
  resolver: LockResolver,
): { reader: SnapshotReader; release: () => void } {
  const reader = new SnapshotReader(ts, context, resolver);
  return { reader, release: context.gcHold.add(reader, ts) };
}

/** What the store has found for the Lookups of a first page. */
export interface LookedUp {
  /** The value of their key. */
  readonly value: Part;
  /** The pairs of the page, and the records of the first of them. */
  readonly entries: readonly PagePair[];
  readonly records: readonly Part[];
}

/** Returns a snapshot that gets its timestamp with its first page, and holds GC back until `release`. */
export function pagedSnapshot(
  context: TxnClientContext,
  resolver: LockResolver,
  lookups?: Lookups,
): { snapshot: FirstPage; release: () => void } {
  let release = (): void => {};
  const snapshot = new FirstPage(context, lookups, (ts) => {
    const held = heldReader(ts, context, resolver);
    release = held.release;
    return held.reader;
  });
  return { snapshot, release: () => release() };
}

class FirstPage {
  /** Set with the first page, unless the store has declined its lookups. */
  lookedUp: LookedUp | undefined;
  readonly #context: TxnClientContext;
  readonly #lookups: Lookups | undefined;
  readonly #begin: (ts: bigint) => SnapshotReader;
  #reader: SnapshotReader | undefined;

  /** `begin` is called once, with the timestamp. */
  constructor(context: TxnClientContext, lookups: Lookups | undefined, begin: (ts: bigint) => SnapshotReader) {
    this.#context = context;
    this.#lookups = lookups;
    this.#begin = begin;
  }

  /** Returns the reader at the timestamp. */
  async ready(op: Backoffer): Promise<SnapshotReader> {
    return this.#reader ?? this.#beginAt(await this.#context.timestamp(op));
  }

  /** As SnapshotReader.scanDeps. */
  scanDeps(
    keyOnly: boolean,
    reverse: boolean,
    newOp: () => Backoffer,
    needs: Pick<ScanNeeds, "needSum" | "needChecksum"> = {},
  ): ScanDeps {
    const needSum = needs.needSum ?? false;
    const { locator, sender } = this.#context.parts;
    const readPage: ReadPage = async (region, range, limit, op) => {
      // A direct call cannot ask for a checksum.
      const mayBeFirst = this.#reader === undefined && needs.needChecksum !== true && mayCallDirect(this.#context);
      const route = mayBeFirst ? sender.directRoute(region) : undefined;
      if (route !== undefined) {
        const { endKey, startKey } = scanBounds(range, reverse);
        const { context } = route;
        const request = packPage({
          context,
          startKey,
          endKey,
          limit,
          keyOnly,
          reverse,
          needSum,
          bytesMax: RESPONSE_BYTES,
          lookups: this.#lookups,
        });
        const reply = await sender.sendDirect(route, DIRECT.scan, request, range.start, op);
        const page = reply.ok ? this.#onAnswer(reply.value, limit) : noteFailure(op, route, reply.error);
        if (page !== undefined) return page;
      }
      const reader = await this.ready(op);
      return reader.scanDeps(keyOnly, reverse, newOp, needs).readPage(region, range, limit, op);
    };
    return { locator, newOp, readPage };
  }

  #onAnswer(bytes: Uint8Array, limit: number): Page | undefined {
    const answer = firstPageResponseOf(bytes);
    if (answer === undefined) return undefined;
    this.#context.onTimestamp(answer.ts);
    this.#beginAt(answer.ts);
    const page = pageIn(answer.read, limit);
    if (page && answer.found) this.#onFound(answer.found, page.pairs);
    return page;
  }

  #onFound(found: Uint8Array, entries: readonly PagePair[]): void {
    const count = Math.min(entries.length, this.#lookups?.records?.count ?? 0);
    const values = valuesIn(this.#context, 1 + count, found)?.values;
    if (values) this.lookedUp = { value: values[0], entries, records: values.slice(1) };
  }

  #beginAt(ts: bigint): SnapshotReader {
    assert(this.#reader === undefined, "a scan has one timestamp");
    this.#reader = this.#begin(ts);
    return this.#reader;
  }
}

/** Returns undefined if the scan has met an error or a lock. */
function pageIn(read: Uint8Array, limit: number): Page | undefined {
  const { error, isCut, pairs, regionError, sum } = kvrpcpb.ScanResponse.decode(read);
  const isPlain = error === null && regionError === null && pairs.every((it) => it.error === null);
  if (!isPlain) return undefined;
  return sum
    ? summedPage(sum)
    : {
        pairs,
        isCut,
        lastKey: lastOfFull(
          pairs.map(({ key }) => key),
          limit,
          isCut,
        ),
      };
}
