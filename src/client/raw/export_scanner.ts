/** Scans raw pairs for exports and backups, with extensions that other stores and older versions ignore. */
import { setMaxListeners } from "node:events";
import { toNumberSaturating, WITH_TTL_SOURCE } from "../../format/pb/index.js";
import { toWireRange } from "../arguments.js";
import { connectParts } from "../connect.js";
import { RAW_CLIENT_DEFAULTS, type RawClientOptions } from "../options/client.js";
import { clientOptions } from "../options/kinds.js";
import { exportPlan, type Page, type PagePair, type ScanPlan } from "../region/scan.js";
import type { KeyRange } from "../types.js";
import type { RawClientConfig } from "./client.js";
import { RawRequests } from "./requests.js";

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
  close(): void;
}

function ttlOf({ commitTs }: PagePair): number | undefined {
  const reported = commitTs === undefined ? 0 : toNumberSaturating(commitTs);
  return reported === 0 ? undefined : reported - 1;
}

/** Connects as RawClient.connect does. */
export async function connectExportScanner(config: RawClientConfig): Promise<ExportScanner> {
  const options: RawClientOptions = clientOptions(RAW_CLIENT_DEFAULTS, config);
  const parts = await connectParts(options, "raw");
  const closing = new AbortController();
  setMaxListeners(0, closing.signal);
  const requests = new RawRequests(parts, options, closing.signal);
  const { mode } = parts;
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
    close() {
      closing.abort();
      parts.rpc.close();
      parts.pd.close();
    },
  };
}
