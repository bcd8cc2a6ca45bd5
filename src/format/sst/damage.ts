/** The error for a damaged file. */
import { TikvError } from "../../base/index.js";
import { ByteEnd } from "./byte_reader.js";

/** Returns RUTILE:Engine:Corruption for `file`; `offset` in bytes, if known. */
export function damaged(file: string, offset: number | undefined, what: string): TikvError {
  const where = offset === undefined ? file : `${file} at offset ${offset}`;
  return new TikvError("RUTILE:Engine:Corruption", `damaged file ${where}: ${what}`);
}

/** Returns the error to throw for `error`: a ByteEnd does not know its file. */
export function namingFile(file: string, error: unknown): unknown {
  return error instanceof ByteEnd ? damaged(file, undefined, error.message) : error;
}
