/** Recognizes a full disk in errors of Node and RocksDB, and explains it in one line. */
import { errorMessage, TikvError } from "../base/index.js";

/** The texts of ENOSPC and EDQUOT in errors of Node and RocksDB. */
const NO_SPACE = /no space left|disk quota exceeded|ENOSPC|EDQUOT/i;

/**
 * Returns an error that explains `error` if its cause is a full disk under `path`; else undefined.
 */
export function noSpaceError(path: string, error: unknown): TikvError | undefined {
  const cause = errorMessage(error);
  if (!NO_SPACE.test(cause)) return undefined;
  const advice = "free some space there and start again, all acknowledged writes are kept";
  const text = `no space left on the disk of ${path}; ${advice} (${cause})`;
  return new TikvError("RUTILE:Engine:Io", text, { cause: error });
}
