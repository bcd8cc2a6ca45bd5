/** Table files in memory: made from entries, and read as a download reads them. */

import { EMPTY_BYTES, type Prng, toHex } from "../../../src/base/index.js";
import type { ExternalStorage } from "../../../src/engine/external_storage/index.js";
import { API_VERSION, type ApiVersion, DATA_MIN_KEY } from "../../../src/format/codec/index.js";
import { type Compression, loadCompression, TableBuilder } from "../../../src/format/sst/index.js";
import { type Download, readDownload } from "../../../src/store/br/index.js";

export type Entry = readonly [key: Uint8Array, value: Uint8Array];

export const COMPRESSIONS = ["zstd", "lz4", "snappy"] as const;
export const FILE_NAME = "some_default.sst";

export const NO_RULE: Download["rule"] = {
  ...{ isOnUserKeys: false, oldPrefix: EMPTY_BYTES, newPrefix: EMPTY_BYTES },
  ...{ newTs: 0n, ignoreAfterTs: 0n, ignoreBeforeTs: 0n },
};

export async function tableOf(
  entries: readonly Entry[],
  compression: Compression = "zstd",
  prefix = DATA_MIN_KEY,
): Promise<Buffer> {
  const writer = new TableBuilder(loadCompression(compression, 0), prefix);
  for (const [key, value] of entries) writer.add(key, value);
  writer.finish({});
  return Buffer.concat(writer.take());
}

/** Returns the entries of a file, and how many of its bytes were fetched for them. */
export async function readTable(
  file: Uint8Array,
  fields: Partial<Download> = {},
  storeVersion: ApiVersion = API_VERSION.V1,
) {
  let fetched = 0;
  const read = async (offset: number, length: number): Promise<Uint8Array> => {
    if (offset < 0 || offset + length > file.length) throw new Error("a read leaves the file");
    fetched += length;
    return new Uint8Array(file.subarray(offset, offset + length));
  };
  const storage: ExternalStorage = {
    placeOf: (name) => name,
    create: () => Promise.reject(new Error("a download writes nothing")),
    open: async () => ({ size: file.length, read, close: async () => {} }),
  };
  const download: Download = {
    ...{ location: { kind: "noop" }, name: FILE_NAME, length: 0, cf: "default", isRaw: false },
    ...{ cipher: undefined, cipherIv: EMPTY_BYTES, isEndExclusive: false, rule: NO_RULE },
    range: { start: EMPTY_BYTES, end: EMPTY_BYTES },
    ...fields,
  } as Download;
  const entries: Entry[] = [];
  const take = (...entry: [Uint8Array, Uint8Array, unknown]) => void entries.push([entry[0], entry[1]]);
  const found = await readDownload(download, { storage, storeVersion, take, pace: async () => {} });
  return { entries, fetched, found };
}

/** Returns entries as one text, which compares quickly. */
export function textOf(entries: readonly Entry[]): string {
  return entries.map(([key, value]) => `${toHex(key)}=${Buffer.from(value).toString("hex")}`).join("\n");
}

/** Bytes of an alphabet of random size, so that they compress well, badly or not at all. */
export function randomBytes(prng: Prng, length: number, alphabet = prng.pick([1, 2, 16, 256])) {
  return Uint8Array.from({ length }, () => (prng.below(alphabet) * 255) % 256);
}

/** Entries of a random shape: few or many, with shared prefixes or without, with empty or huge values. */
export function randomEntries(prng: Prng, countMax = 2000): Entry[] {
  const count = Math.min(countMax, prng.pick([1, 2, 17, 300, 2000]));
  const prefix = randomBytes(prng, prng.pick([0, 0, 3, 200]));
  const valueMax = prng.pick(count > 100 ? [1, 20, 300] : [1, 300, 70_000]);
  const keys = new Map<string, Uint8Array>();
  for (let i = 0; i < count; i++) {
    const key = Buffer.concat([prefix, randomBytes(prng, prng.below(prng.pick([3, 12, 140])))]);
    keys.set(toHex(key), key);
  }
  const sorted = [...keys.values()].sort(Buffer.compare);
  return sorted.map((key) => [key, randomBytes(prng, prng.below(valueMax))]);
}
