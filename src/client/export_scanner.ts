/** Scans raw pairs for exports and backups, with extensions that TiKV's stores ignore. */

import { assert } from "../base/index.js";
import { toNumberSaturating, WITH_TTL_SOURCE } from "../format/pb/index.js";
import { toWireRange } from "./arguments.js";
import { type Client, sharedOf } from "./client.js";
import { exportPlan, type Page, type PagePair, type ScanPlan } from "./region/scan.js";
import type { KeyRange } from "./types.js";

export interface PairWithTtl {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Seconds until the pair expires. 0 means never, and undefined that the store did not report it. */
  readonly ttlSeconds: number | undefined;
}

/** Yields the pairs of a range in key order, in pages. Their values are views of the responses. */
export interface ExportScanner {
  withTtls(range: KeyRange<Uint8Array>, pageSize: number): AsyncGenerator<PairWithTtl[], void>;
  /** For API V1. The store may omit transactional data, so a page can be empty. */
  withoutTxnData(range: KeyRange<Uint8Array>, pageSize: number): AsyncGenerator<Page, void>;
}

function ttlOf({ commitTs }: PagePair): number | undefined {
  const reported = commitTs === undefined ? 0 : toNumberSaturating(commitTs);
  return reported === 0 ? undefined : reported - 1;
}

/** Returns the scanner of a client of raw keys. */
export function exportScannerOf(client: Client): ExportScanner {
  const requests = sharedOf(client).rawRequests;
  assert(requests !== undefined, "only a client of raw keys has an export scanner");
  const { mode } = requests.parts;
  const planOf = (range: KeyRange<Uint8Array>, pageSize: number): ScanPlan =>
    exportPlan(toWireRange(mode, range), pageSize);
  return {
    async *withTtls(range, pageSize) {
      for await (const page of requests.scan(planOf(range, pageSize), {}, false, {
        requestSource: WITH_TTL_SOURCE,
      }))
        yield page.map((pair) => ({
          key: mode.fromWire(pair.key),
          value: pair.value,
          ttlSeconds: ttlOf(pair),
        }));
    },
    async *withoutTxnData(range, pageSize) {
      let lastKey: Uint8Array | undefined;
      const onPage = (page: Page): void => {
        lastKey = page.lastKey;
      };
      for await (const pairs of requests.scan(planOf(range, pageSize), {}, false, {
        skipsTxnData: true,
        onPage,
      }))
        yield { pairs, lastKey };
    },
  };
}
