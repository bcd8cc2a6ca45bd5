/** One file of a backup while it is written: entries become blocks, which are encrypted, hashed and stored. */
import { createHash } from "node:crypto";
import { concatBytes, EMPTY_BYTES } from "../../base/index.js";
import type { ExternalStorage, FileWriter } from "../../engine/external_storage/index.js";
import { DATA_MIN_KEY } from "../../format/codec/index.js";
import { type Compress, TableBuilder } from "../../format/sst/index.js";
import type { MvccCf } from "../mvcc/index.js";
import type { Crc64Pairs, RawScanPair } from "../raw/index.js";
import { applyCipher, type Cipher, randomIv } from "./cipher.js";
import { TikvProperties } from "./properties.js";
import type { BackupFile, Pace } from "./types.js";

export interface FileDeps {
  readonly storage: ExternalStorage;
  readonly compress: Compress;
  readonly cipher: Cipher | undefined;
  readonly crc64Pairs: Crc64Pairs;
  readonly pace: Pace;
}

export class OpenFile {
  readonly properties = new TikvProperties();
  private readonly table: TableBuilder;
  private readonly sha256 = createHash("sha256");
  private readonly cipherIv: Uint8Array;
  private writer: FileWriter | undefined;
  private size = 0;
  private readonly sums = { checksum: 0n, totalKvs: 0, totalBytes: 0 };
  /** Pairs that are not in the checksum yet: the kernel takes many at once. */
  private counted: RawScanPair[] = [];

  constructor(
    private readonly name: string,
    private readonly cf: MvccCf,
    private readonly deps: FileDeps,
  ) {
    this.table = new TableBuilder(deps.compress, DATA_MIN_KEY);
    this.cipherIv = deps.cipher === undefined ? EMPTY_BYTES : randomIv();
  }

  /** Adds an entry as a region stores it. */
  add(key: Uint8Array, value: Uint8Array): void {
    this.table.add(key, value);
    this.properties.onEntry(key, value);
  }

  /** Adds a user's key and value to the sums, which BR compares with the coprocessor's. */
  count(key: Uint8Array, value: Uint8Array): void {
    this.counted.push({ key, value });
    this.sums.totalKvs++;
    this.sums.totalBytes += key.length + value.length;
  }

  /** Stores the blocks that are finished. */
  async flush(): Promise<void> {
    const { cipher, crc64Pairs, pace, storage } = this.deps;
    this.sums.checksum ^= crc64Pairs(this.counted);
    this.counted = [];
    const plain = concatBytes(...this.table.take());
    if (plain.length === 0) return;
    const bytes = cipher ? applyCipher(cipher, this.cipherIv, this.size, plain) : plain;
    this.sha256.update(bytes);
    this.size += bytes.length;
    await pace(bytes.length);
    this.writer ??= await storage.create(this.name);
    await this.writer.write(bytes);
  }

  async finish(): Promise<BackupFile> {
    this.table.finish(this.properties.finish());
    await this.flush();
    await this.writer?.finish();
    this.writer = undefined;
    const { cf, cipherIv, name, size } = this;
    return { name, cf, size, cipherIv, sha256: new Uint8Array(this.sha256.digest()), ...this.sums };
  }

  async abort(): Promise<void> {
    await this.writer?.abort();
  }
}
