/** Backs up a range of one region: stored entries in, files and reports out. */

import { loadCompression } from "../../format/sst/index.js";
import type { ReadError } from "../mvcc/index.js";
import type { ReadEntries } from "./entries.js";
import { Pieces, type PiecesDeps } from "./pieces.js";
import { backUpRawPairs, fileRangeOf } from "./raw_pairs.js";
import type { RangeBackup } from "./types.js";
import { VersionsBackup } from "./versions.js";

export interface RangeDeps extends Pick<PiecesDeps, "crc64Pairs" | "onPiece" | "pace" | "storage"> {
  readonly read: ReadEntries;
}

/** Returns what keeps it from reading, such as a lock. Throws if the storage fails. */
export async function backUpRange(backup: RangeBackup, deps: RangeDeps): Promise<ReadError | undefined> {
  const { cipher, selection, storedRange } = backup;
  const pieces = new Pieces(backup, {
    ...deps,
    cipher,
    compress: loadCompression(backup.compression, backup.compressionLevel),
    fileRangeOf: (range) => fileRangeOf(backup, range),
  });
  try {
    const error = await (selection.kind === "raw"
      ? backUpRawPairs(selection, backup, deps.read, pieces)
      : new VersionsBackup(selection, storedRange, deps.read, pieces).run());
    if (error === undefined) await pieces.finish();
    return error;
  } finally {
    await pieces.abort();
  }
}
