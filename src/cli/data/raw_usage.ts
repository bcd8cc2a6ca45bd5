/** The raw keys of `rutile ctl usage`. Their figures are exact, so all their pairs are read. */
import type { Client, KeyRange } from "../../client/index.js";
import type { ClientConfig, UsageSource } from "../../client/internal.js";
import { KEYSPACE_PREFIX_BYTES } from "../../format/codec/index.js";
import { type ClusterKinds, type Reader, withClient, withRawOnlyReader } from "../../tools/import_export/index.js";

/** In API V1, raw keys lie among the long values of transactions. This limits the search for them. */
export interface RawSearch {
  /** How many more pages without a raw key may be passed. Negative once the search has given up. */
  pagesLeft: number;
}

function summedByStores(client: Client, prefixBytes: number): UsageSource {
  return {
    async firstKey(range) {
      for await (const { key } of client.scan({ ...range, limit: 1, keyOnly: true })) return key;
      return undefined;
    },
    async sum(range) {
      const { totalBytes, totalKvs } = await client.checksum(range);
      const keys = Number(totalKvs);
      return { keys, bytes: Number(totalBytes) - keys * prefixBytes, isEstimate: false };
    },
  };
}

function summedHere(reader: Reader, search: RawSearch): UsageSource {
  return {
    async firstKey(range) {
      for await (const [first] of reader.read(range))
        if (first !== undefined || --search.pagesLeft < 0) return first?.key;
      return undefined;
    },
    async sum(range) {
      let [keys, bytes] = [0, 0];
      for await (const pairs of reader.read(range)) {
        keys += pairs.length;
        for (const { key, value } of pairs) bytes += key.length + value.length;
      }
      return { keys, bytes, isEstimate: false };
    },
  };
}

export function withRawSource<T>(
  config: ClientConfig,
  kinds: ClusterKinds,
  range: KeyRange<Uint8Array>,
  search: RawSearch,
  work: (source: UsageSource) => Promise<T>,
): Promise<T> {
  return withClient(config, async (client) =>
    (await kinds.showsVersions(range))
      ? withRawOnlyReader(config, client, (reader) => work(summedHere(reader, search)))
      : work(summedByStores(client, kinds.mode === "V2" ? KEYSPACE_PREFIX_BYTES : 0)),
  );
}
