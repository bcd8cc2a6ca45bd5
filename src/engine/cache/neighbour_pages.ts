/**
 * The pages on both sides of a range are loaded before a write deletes it. An iterator of the bundled engine
 * knows no bounds: one that reads next to a deleted range runs through all its deleted entries, which
 * can take seconds. With these pages no iterator comes near them.
 */
import type { BatchRecords } from "../batch_records.js";
import { cfOfPrefix, wholeCf } from "../cf.js";
import { type LoadRequest, loadRequest } from "./load.js";
import { REQUESTS_MAX } from "./loader.js";

export function neighbourPagesOf(records: BatchRecords): LoadRequest[] {
  const { bytes } = records;
  const requests: LoadRequest[] = [];
  const deleteRange = (startAt: number, startEnd: number, endAt: number, endEnd: number): void => {
    const cf = cfOfPrefix(bytes[startAt]);
    // Locks are found by their keys in memory, and the log is never read through the cache.
    if ((cf !== "default" && cf !== "write") || requests.length >= REQUESTS_MAX) return;
    requests.push(
      { ...loadRequest(bytes.subarray(startAt, startEnd), true, wholeCf(cf)), isPaid: true },
      { ...loadRequest(bytes.subarray(endAt, endEnd), false, wholeCf(cf)), isPaid: true },
    );
  };
  records.visit({ put: ignore, delete: ignore, deleteRange });
  return requests;
}

function ignore(): void {}
