/** Records below one path, each a JSON object, as PD keeps rules and labels. */
import { utf8, utf8Decode } from "../../../base/index.js";
import type { Kv, KvChange } from "../kv.js";
import { decodeValue } from "./value.js";

/** Calls `visit` with each record's name and content. Err KV:Engine:Codec thrown for damaged ones. */
export function loadRecords<T>(kv: Kv, prefix: string, visit: (name: string, record: unknown) => T): readonly T[] {
  const found: T[] = [];
  kv.loadPrefix(prefix, (key, bytes) => {
    const read = (value: Uint8Array): T => visit(key.slice(prefix.length), JSON.parse(utf8Decode(value)));
    found.push(decodeValue(key, bytes, read));
  });
  return found;
}

/** Returns the change that writes a record, or removes it. */
export function recordChange(prefix: string, name: string, record: object | undefined): KvChange {
  const value = record === undefined ? undefined : utf8(JSON.stringify(record));
  return { key: `${prefix}${name}`, value };
}
