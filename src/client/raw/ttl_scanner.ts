/**
 * Scans raw pairs together with their TTLs, for exports and backups. Rutile's stores put the TTLs
 * into the answer of a scan when it asks for them. Other stores, and Rutile 0.1.0, ignore that
 * wish; the caller then asks them for the TTL of each key.
 */
import { setMaxListeners } from "node:events";
import { toNumberSaturating, WITH_TTL_SOURCE } from "../../format/pb/index.js";
import { toWireRange } from "../arguments.js";
import { connectParts } from "../connect.js";
import { clientOptions } from "../option_kinds.js";
import { RAW_CLIENT_DEFAULTS, type RawClientOptions } from "../options.js";
import type { PagePair } from "../region/scan.js";
import { pairsOf } from "../region/scan.js";
import type { KeyRange } from "../types.js";
import type { RawClientConfig } from "./client.js";
import { RawRequests } from "./requests.js";

export interface PairWithTtl {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Seconds until the pair expires; 0: never; undefined: the store has not told. */
  readonly ttlSeconds: number | undefined;
}

export interface TtlScanner {
  /** Yields the pairs of a range in key order. Their values are views of the answers. */
  scan(range: KeyRange<Uint8Array>, pageSize: number): AsyncGenerator<PairWithTtl, void>;
  close(): void;
}

function ttlOf({ commitTs }: PagePair): number | undefined {
  const told = commitTs === undefined ? 0 : toNumberSaturating(commitTs);
  return told === 0 ? undefined : told - 1;
}

/** Connects as RawClient.connect does. */
export async function connectTtlScanner(config: RawClientConfig): Promise<TtlScanner> {
  const options: RawClientOptions = clientOptions(RAW_CLIENT_DEFAULTS, config);
  const parts = await connectParts(options, "raw");
  const closing = new AbortController();
  setMaxListeners(0, closing.signal);
  const requests = new RawRequests(parts, options, closing.signal);
  const { mode } = parts;
  return {
    async *scan(range, pageSize) {
      const plan = { range: toWireRange(mode, range), limit: Infinity, pageSize, keyOnly: false };
      for await (const pair of pairsOf(requests.scan(plan, {}, false, WITH_TTL_SOURCE)))
        yield { key: mode.fromWire(pair.key), value: pair.value, ttlSeconds: ttlOf(pair) };
    },
    close() {
      closing.abort();
      parts.rpc.close();
      parts.pd.close();
    },
  };
}
