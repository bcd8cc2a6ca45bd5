/** Scans transactional pairs together with their expiries, for exports, backups and the dashboard. */
import { assert, EMPTY_BYTES } from "../../base/index.js";
import { toBigInt } from "../../format/pb/index.js";
import { toWireRange } from "../arguments.js";
import { decodedPairs } from "../region/encoded_pairs.js";
import { exportPlan, pagesForward, pairsOf } from "../region/scan.js";
import type { KeyRange } from "../types.js";
import { type KeyReads, readViewOf } from "./key_reads.js";
import type { ScanNeeds } from "./snapshot_reader.js";

export interface PairWithExpiry {
  readonly key: Uint8Array;
  /** A view of the response's buffer, not a copy. */
  readonly value: Uint8Array;
  /** Reads at this timestamp and later do not see the pair; 0n: it never expires. */
  readonly expiresTs: bigint;
}

export interface ExportPage {
  /** The undecoded field `pairs` of a ScanResponse, if the store sent the page in that form. */
  readonly encoded: Uint8Array | undefined;
  /** Bytes before the user's part of each key in `encoded`. */
  readonly prefixLength: number;
  /** Decodes the pairs. Throws Protocol. */
  pairs(): PairWithExpiry[];
}

/**
 * Yields the pairs of a range in key order, as a snapshot or a transaction without writes sees them. A store that
 * bounds its pages by bytes may put `boundedLimit` pairs into each.
 */
export async function* exportPages(
  reads: KeyReads,
  range: KeyRange<Uint8Array>,
  pageSize: number,
  needs: Pick<ScanNeeds, "boundedLimit" | "needEncoded" | "needExpiry">,
): AsyncGenerator<ExportPage, void> {
  const { mode, newOp, own, reader } = readViewOf(reads);
  const plan = exportPlan(toWireRange(mode, range), pageSize);
  const isReadOnly = await own(plan.range, newOp(), (writes) => writes.isReadOnly);
  assert(isReadOnly, "no own write hides a stored pair");
  const deps = (await reader(newOp())).scanDeps(false, false, newOp, needs);
  const prefixLength = mode.toWire(EMPTY_BYTES).length;
  yield* pagesForward(plan, deps, ({ encoded, pairs }) => ({
    encoded: encoded?.bytes,
    prefixLength,
    pairs: () =>
      (encoded === undefined ? pairs : decodedPairs(encoded.bytes)).map(({ expiresTs, key, value }) => ({
        key: mode.fromWire(key),
        value,
        expiresTs: toBigInt(expiresTs ?? 0),
      })),
  }));
}

/** Like exportPages(), but yields decoded pages. */
export async function* pagesWithExpiry(
  reads: KeyReads,
  range: KeyRange<Uint8Array>,
  pageSize: number,
): AsyncGenerator<PairWithExpiry[], void> {
  const needs = { boundedLimit: pageSize, needExpiry: true };
  for await (const page of exportPages(reads, range, pageSize, needs)) yield page.pairs();
}

/** Like pagesWithExpiry(), but yields single pairs. */
export function scanWithExpiry(...scan: Parameters<typeof pagesWithExpiry>): AsyncGenerator<PairWithExpiry, void> {
  return pairsOf(pagesWithExpiry(...scan));
}
