/** Finds the place at which a write has deleted many transactional keys. Pure. Hot path. */
import { compareParts, EMPTY_BYTES } from "../../../base/index.js";
import { type BatchRecords, CF_PREFIX } from "../../../engine/index.js";
import { dataEndKey, keyTs, WRITE_TYPE } from "../../../format/codec/index.js";
import { TS_BYTES } from "../../mvcc/index.js";
import { entriesOf } from "./rules.js";
import type { SpanList } from "./span_list.js";
import type { ScanScope } from "./table.js";

/** The jobs that a queue finishes together are fewer, and its own scans lead to surveys. */
export const DELETES_MIN = 256;

/** Returns the scope from the first deleted key on, at the time of the newest deletion. */
export function manyDeletesIn(records: BatchRecords, list: SpanList): ScanScope | undefined {
  if (records.index.count < DELETES_MIN) return undefined;
  const { bytes } = records;
  let [count, firstAt, firstEnd, newestEnd] = [0, 0, 0, 0];
  const put = (at: number, end: number, valueAt: number, valueEnd: number): void => {
    const isVersion = bytes[at] === CF_PREFIX.write && end - at > 1 + TS_BYTES && valueAt < valueEnd;
    if (!isVersion || bytes[valueAt] !== WRITE_TYPE.delete) return;
    const isOnly = count++ === 0;
    if (isOnly || compareParts(bytes, at, end, bytes, firstAt, firstEnd, 0) < 0) [firstAt, firstEnd] = [at, end];
    // Newer timestamps sort first.
    if (isOnly || compareParts(bytes, end - TS_BYTES, end, bytes, newestEnd - TS_BYTES, newestEnd, 0) < 0)
      newestEnd = end;
  };
  records.visit({ put, delete: () => {}, deleteRange: () => {} });
  if (count < DELETES_MIN) return undefined;
  const { start } = entriesOf(list.rules, bytes.subarray(firstAt + 1, firstEnd));
  const time = keyTs(bytes.subarray(newestEnd - TS_BYTES, newestEnd));
  return { list, range: { start, end: dataEndKey(EMPTY_BYTES) }, reverse: false, time };
}
