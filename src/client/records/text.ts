/** Prints the pairs of queues and locks for people: in `rutile ctl` and on the dashboard. */
import type { InspectOptions } from "node:util";
import { utf8Decode } from "../../base/index.js";
import { quoteKey, textOrHex } from "../../format/codec/index.js";
import { valueText } from "../values/text.js";
import { lockNameOf, queueRecordOf, splitHeaded } from "./recognize.js";

/** Returns the head of a job and its value as text, or a lock's pair with its name; undefined for other pairs. */
export function recordText(
  key: Uint8Array,
  stored: Uint8Array,
  layout?: InspectOptions & { readonly itemsMax?: number },
): string | undefined {
  const name = lockNameOf(key);
  if (name !== undefined) return `lock ${quoteKey(name)}: ${textOrHex(stored)}`;
  if (queueRecordOf(key, stored) === undefined) return undefined;
  const { bytes, head } = splitHeaded(stored);
  if (bytes.length === stored.length) return utf8Decode(stored);
  // The stack would fill the line. `ctl queue show` prints it.
  const { stack: _, ...shown } = head;
  return `${JSON.stringify(shown)} ${valueText(bytes, layout) ?? textOrHex(bytes)}`;
}
