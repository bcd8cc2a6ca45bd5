/**
 * The bytes of the record that is being read. Readers of CSV and JSON keep nothing else of it but
 * offsets, so that their memory does not depend on how many quotes, lines or values it has.
 */
import { isUtf8 } from "node:buffer";
import { MIB } from "../../../base/index.js";
import { DataError, RECORD_BYTES_MAX } from "./pair.js";

export class RecordBuffer {
  private bytes = Buffer.alloc(0);
  length = 0;

  /** Makes room for `count` calls of add(). */
  reserve(count: number): void {
    if (this.length + count <= this.bytes.length) return;
    const larger = Buffer.allocUnsafe(2 * (this.length + count));
    this.bytes.copy(larger, 0, 0, this.length);
    this.bytes = larger;
  }

  add(byte: number): void {
    this.bytes[this.length++] = byte;
  }

  at(offset: number): number | undefined {
    return this.bytes[offset];
  }

  text(start: number, end: number): string {
    return this.bytes.toString("utf8", start, end);
  }

  /** Throws DataError if the record is too long; `cause` is added to the message. */
  checkLength(cause = ""): void {
    if (this.length <= RECORD_BYTES_MAX) return;
    throw new DataError(`the record is longer than the limit of ${RECORD_BYTES_MAX / MIB} MiB${cause}`);
  }

  checkUtf8(): void {
    if (isUtf8(this.bytes.subarray(0, this.length))) return;
    throw new DataError(
      'the text is not UTF-8; save the file as UTF-8 ("CSV UTF-8" in Excel, or iconv -f ' +
        "cp1252 -t utf-8), or provide these bytes as base64 in key64 or value64",
    );
  }
}
