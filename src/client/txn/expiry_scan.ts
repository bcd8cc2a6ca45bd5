/** Scans transactional pairs together with their expiries, for exports, backups and the dashboard. */
import { assert } from "../../base/index.js";
import { toBigInt } from "../../format/pb/index.js";
import { toWireRange } from "../arguments.js";
import { ANSWER_BYTES } from "../options/client.js";
import { exportPlan, pairsOf, scanPages } from "../region/scan.js";
import type { KeyRange } from "../types.js";
import { type KeyReads, readViewOf } from "./key_reads.js";

export interface PairWithExpiry {
  readonly key: Uint8Array;
  /** A view of an answer. */
  readonly value: Uint8Array;
  /** Reads at this timestamp and later do not see the pair; 0n: it never expires. */
  readonly expiresTs: bigint;
}

/**
 * Yields the pairs of a range in key order, as a snapshot or a transaction without writes sees them. A store that
 * bounds its pages by bytes may put `boundedLimit` pairs into each.
 */
export async function* pagesWithExpiry(
  reads: KeyReads,
  range: KeyRange<Uint8Array>,
  pageSize: number,
  boundedLimit = pageSize,
): AsyncGenerator<PairWithExpiry[], void> {
  const { mode, newOp, own, reader } = readViewOf(reads);
  const plan = exportPlan(toWireRange(mode, range), pageSize);
  const isReadOnly = await own(plan.range, newOp(), (writes) => writes.isReadOnly);
  assert(isReadOnly, "no own write hides a stored pair");
  const needs = { needExpiry: true, bytesMax: ANSWER_BYTES, boundedLimit };
  const deps = (await reader(newOp())).scanDeps(false, false, newOp, needs);
  for await (const page of scanPages(plan, deps, false)) {
    yield page.map(({ expiresTs, key, value }) => ({
      key: mode.fromWire(key),
      value,
      expiresTs: toBigInt(expiresTs ?? 0),
    }));
  }
}

/** The same, pair by pair. */
export function scanWithExpiry(...scan: Parameters<typeof pagesWithExpiry>): AsyncGenerator<PairWithExpiry, void> {
  return pairsOf(pagesWithExpiry(...scan));
}
