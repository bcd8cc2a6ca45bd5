/** Finds the rows of an import that repeat a key. */
import { latin1 } from "../../base/index.js";
import { bytesOf, hashOf } from "./batch.js";
import { DataError, type DataPair, placeText, quoted } from "./format/index.js";
import { KeyTable, RECORD_BYTES } from "./key_table.js";
import type { Summary } from "./totals.js";

/** The last expiry that a record holds, in the year 2106. It also stands for never. */
const LAST_EXPIRY = 2 ** 32 - 1;

export class RepeatedKeys {
  /** Rows that a later row has replaced. */
  replaced = 0;
  private replacedBytes = 0;
  private replacedHash = 0n;
  private readonly table = new KeyTable();
  /**
   * What is kept of a row: its place for the message. With `lastWins`, its share of the totals, and the latest expiry
   * of all rows with its key: any of them may be the one that was written.
   */
  private readonly record = Buffer.alloc(RECORD_BYTES);

  constructor(private readonly lastWins: boolean) {}

  /**
   * Takes the next pair, with the kind as which it is written, and returns the pair to write. Throws DataError for a
   * repeat, unless `lastWins`.
   */
  see(pair: DataPair): DataPair {
    const { lastWins, record } = this;
    const expires = Math.min(pair.expires || LAST_EXPIRY, LAST_EXPIRY);
    if (lastWins) {
      record.writeUInt32LE(bytesOf([pair]), 0);
      record.writeUInt32LE(expires, 4);
      record.writeBigUInt64LE(hashOf([pair]) ?? 0n, 8);
    } else {
      record.writeDoubleLE(pair.line ?? 0, 0);
      record.writeDoubleLE(pair.item ?? 0, 8);
    }
    // Raw keys sort first, as they do in an export.
    const name = (pair.isTxn === true ? "t" : "r") + latin1(pair.key);
    const old = this.table.swap(name, record);
    if (old === undefined) return pair;
    if (!lastWins) {
      const first = placeText({ line: old.readDoubleLE(0) || undefined, item: old.readDoubleLE(8) || undefined });
      const fix = "remove one of them, or pass --last-wins to keep the later one";
      throw new DataError(`the key ${quoted(pair.key)} is also at ${first}; ${fix}`, pair);
    }
    this.replaced++;
    this.replacedBytes += old.readUInt32LE(0);
    this.replacedHash += old.readBigUInt64LE(8);
    const replacedExpires = old.readUInt32LE(4);
    if (replacedExpires > expires) {
      record.writeUInt32LE(replacedExpires, 4);
      this.table.swap(name, record);
    }
    return { ...pair, replacedExpires };
  }

  /** Returns the totals of all rows without the replaced ones, which an export of the result would print. */
  without({ bytes, hash, pairs }: Summary): Summary {
    return {
      pairs: pairs - this.replaced,
      bytes: bytes - this.replacedBytes,
      hash: hash === undefined ? undefined : BigInt.asUintN(64, hash - this.replacedHash),
    };
  }

  close(): void {
    this.table.close();
  }
}
