/** The JSON of segments, marks and generations. PERSISTED. */
import { crc32 } from "node:zlib";
import { rethrowAssertion, utf8, utf8Decode } from "../../../base/index.js";

/** Timestamps are texts in JSON, under names that end with "Ts". */
export function jsonWithTimestamps(value: object): Uint8Array {
  return utf8(JSON.stringify(value, (_, it: unknown) => (typeof it === "bigint" ? `${it}` : it)));
}

export function parseWithTimestamps(text: string): object {
  const entries = Object.entries(JSON.parse(text) as Record<string, unknown>);
  return Object.fromEntries(entries.map(([name, it]) => [name, name.endsWith("Ts") ? BigInt(it as string) : it]));
}

/** Returns a record as JSON with its CRC-32. */
export function recordText(record: object): string {
  return utf8Decode(jsonWithTimestamps({ ...record, crc32: crc32(jsonWithTimestamps(record)) }));
}

/** Returns undefined if there is no text, or if it is damaged. */
export function recordOf<T extends object>(text: string | undefined): T | undefined {
  try {
    const { crc32: sum, ...record } = parseWithTimestamps(text ?? "") as { crc32?: number };
    return sum === crc32(jsonWithTimestamps(record)) ? (record as T) : undefined;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}
