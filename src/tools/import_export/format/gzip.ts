/** Unpacks gzip as a stream, and stops at a file that was made to unpack without end. */
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { errorMessage, KIB, MIB, rethrowAssertion } from "../../../base/index.js";
import { DataError } from "./pair.js";

/** Tables shrink to a tenth or a twentieth; a file of one repeated byte to a thousandth. */
const RATIO_MAX = 200;
/** So much is unpacked whatever the ratio. It is above a record's limit, which says more. */
const UNCHECKED_BYTES = 66 * MIB;
/** zlib may unpack all of one piece before anybody reads, so pieces are small. */
const PIECE_BYTES = 8 * KIB;

export function isGzip(head: Uint8Array): boolean {
  return head[0] === 0x1f && head[1] === 0x8b;
}

async function* pieces(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += PIECE_BYTES) yield chunk.subarray(at, at + PIECE_BYTES);
  }
}

/** Yields what a gzip file holds. Throws DataError if it is damaged or grows too much. */
export async function* gunzipped(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const gunzip = createGunzip({ chunkSize: 256 * KIB });
  // An error of either stream ends the loop below, which reports it.
  pipeline(Readable.from(pieces(chunks)), gunzip, () => {});
  let unpacked = 0;
  try {
    for await (const chunk of gunzip as AsyncIterable<Buffer>) {
      unpacked += chunk.length;
      if (unpacked > UNCHECKED_BYTES && unpacked > RATIO_MAX * gunzip.bytesWritten) {
        const fix = "if you trust it, unpack it yourself: zcat FILE | rutile ctl import -";
        throw new DataError(`this gzip file expands by more than the limit of ${RATIO_MAX} times; ${fix}`);
      }
      yield chunk;
    }
  } catch (error) {
    rethrowAssertion(error);
    if ((error as NodeJS.ErrnoException).code?.startsWith("Z_") !== true) throw error;
    const where = `at about byte ${gunzip.bytesWritten} (${errorMessage(error)})`;
    throw new DataError(`this gzip file is damaged or truncated ${where}; take another copy of the file`);
  }
}
