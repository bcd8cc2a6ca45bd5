/** What an interrupted drop() has left is no part of a state: whoever finds its marker deletes those keys. */
import { nextKey } from "../../../base/index.js";
import { isDropped, nameOfDefinition, sectionOf } from "../../../client/internal.js";
import { encodeArrayKey } from "../../../format/codec/index.js";
import { RangeSet } from "../../import_export/index.js";
import type { PairSource } from "./undo_jobs.js";

async function hasMarker(source: PairSource, key: Uint8Array): Promise<boolean> {
  for await (const { value } of source(new RangeSet([{ start: key, end: nextKey(key) }]))) return isDropped(value);
  return false;
}

/** Returns a state without the collections that are being deleted. It awaits `onDropped` at the first key of each. */
export function withoutDropped(source: PairSource, onDropped?: (name: string) => Promise<void>): PairSource {
  return async function* (keys) {
    // The keys of a collection are adjacent, and that of its definition is the first.
    let last: { readonly name: string; readonly isDropped: boolean } | undefined;
    for await (const pair of source(keys)) {
      const defined = nameOfDefinition(pair.key);
      const name = defined ?? sectionOf(pair.key)?.name;
      if (name !== undefined && name !== last?.name) {
        const key = defined === undefined ? encodeArrayKey([name]) : undefined;
        last = { name, isDropped: key ? !keys.has(key) && (await hasMarker(source, key)) : isDropped(pair.value) };
        if (last.isDropped) await onDropped?.(name);
      }
      if (name === undefined || !last?.isDropped) yield pair;
    }
  };
}
