/** The records of a write batch as objects. */
import { BatchIndex } from "../../../src/engine/index.js";

/** One change of a batch: views into the representation; keys carry the CF prefix byte. */
export type WriteRecord =
  | { readonly kind: "put"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly kind: "delete"; readonly key: Uint8Array }
  | { readonly kind: "deleteRange"; readonly start: Uint8Array; readonly end: Uint8Array };

/** Throws KV:Engine:Codec for a damaged representation. */
export function writeRecords(bytes: Uint8Array, index = BatchIndex.of(bytes)): WriteRecord[] {
  const records: WriteRecord[] = [];
  index.visit({
    put: (at, end, valueAt, valueEnd) =>
      records.push({
        kind: "put",
        key: bytes.subarray(at, end),
        value: bytes.subarray(valueAt, valueEnd),
      }),
    delete: (at, end) => records.push({ kind: "delete", key: bytes.subarray(at, end) }),
    deleteRange: (at, end, endAt, endEnd) =>
      records.push({
        kind: "deleteRange",
        start: bytes.subarray(at, end),
        end: bytes.subarray(endAt, endEnd),
      }),
  });
  return records;
}

/** Returns the record count; throws KV:Engine:Codec unless every record is whole. */
export function checkRepresentation(bytes: Uint8Array): number {
  return BatchIndex.of(bytes).count;
}
