/** What the parts of a checksum or of statistics add up to. Samples are random, so counts are compared. */
import { toBigInt, toNumber } from "../../../../src/format/pb/index.js";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { errorOf } from "./merge.js";
import type { Part } from "./ways.js";

/** Returns the merged answer as text. `isPrefixed`: leave out what a keyspace's prefix changes. */
export type Totals = (parts: readonly Part[], isPrefixed: boolean) => string;

export const checksumTotals: Totals = (parts, isPrefixed) => {
  const refusal = errorOf(parts);
  if (refusal !== undefined) return "refused";
  let [checksum, pairs, bytes] = [0n, 0, 0];
  for (const { data } of parts) {
    const response = tipb.ChecksumResponse.decode(data as Uint8Array);
    checksum ^= toBigInt(response.checksum);
    pairs += toNumber(response.totalKvs);
    bytes += toNumber(response.totalBytes);
  }
  return isPrefixed ? `${pairs} pairs` : `${pairs} pairs, ${bytes} bytes, checksum ${checksum}`;
};

const rowsIn = (histogram: tipb.Histogram | null | undefined): number =>
  toNumber(histogram?.buckets.at(-1)?.count ?? 0);

function countsOfColumns(response: tipb.AnalyzeColumnsResp | null): number[] {
  const columns = (response?.collectors ?? []).flatMap(({ count, nullCount, totalSize }) =>
    [count, nullCount, totalSize].map(toNumber),
  );
  return [rowsIn(response?.pkHist), ...columns];
}

function countsOf(tp: number, data: Uint8Array): number[] {
  const { TypeColumn, TypeMixed } = tipb.AnalyzeType;
  if (tp === TypeColumn) return countsOfColumns(tipb.AnalyzeColumnsResp.decode(data));
  if (tp !== TypeMixed) return [rowsIn(tipb.AnalyzeIndexResp.decode(data).hist)];
  const { columnsResp, indexResp } = tipb.AnalyzeMixedResp.decode(data);
  return [rowsIn(indexResp?.hist), ...countsOfColumns(columnsResp)];
}

export function analyzeTotals({ tp }: tipb.AnalyzeReq): Totals {
  return (parts) => {
    if (errorOf(parts) !== undefined) return "refused";
    const sums: number[] = [];
    for (const { data } of parts) {
      for (const [i, count] of countsOf(tp, data as Uint8Array).entries()) {
        sums[i] = (sums[i] ?? 0) + count;
      }
    }
    return `counts ${sums.join(" ")}`;
  };
}
