/**
 * PERSISTED: up to 0.7.0, an export of raw pairs as JSON Lines named no kind. It differs from a file that was written
 * by hand only in its regularity, so it can be suspected but not known.
 */
import { compareBytes, EMPTY_BYTES } from "../../../base/index.js";
import type { DataPair } from "./pair.js";

const STRING = /"(?:[^"\\]|\\.)*"/.source;
const ARRAY = `\\[(?:${STRING}|[^\\s"])*\\]`;
const KEY = `(?:"key":(?:${STRING}|${ARRAY}),)?(?:"key64":${STRING},)?`;
const LINE = new RegExp(`^\\{${KEY}"value(?:64)?":${STRING}(?:,"expires":\\d+)?\\}\\r?$`);
const LINE_START = /^\{"key(?:64)?":["[]/;

/** Returns whether the lines at the start of a file are spelled as such an export spells them. */
export function beginsLikeOldExport(head: string): boolean {
  const completeLines = head.split("\n").slice(0, -1);
  return LINE_START.test(head) && completeLines.every((line) => LINE.test(line));
}

/**
 * Returns a function that takes the pairs of a file in batches. It sets `mayBeRaw` as long as the file is like such an
 * export: it begins like one, and the keys ascend.
 */
export function oldExportMarker(head: string): (pairs: readonly DataPair[]) => readonly DataPair[] {
  let isAlike = beginsLikeOldExport(head);
  let lastKey: Uint8Array = EMPTY_BYTES;
  return (pairs) => {
    for (const { isTxn, key } of pairs) {
      isAlike &&= isTxn === undefined && compareBytes(lastKey, key) < 0;
      lastKey = key;
    }
    return isAlike ? pairs.map((pair) => ({ mayBeRaw: true, ...pair })) : pairs;
  };
}
