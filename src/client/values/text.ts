/** Prints stored values for people: in `rutile ctl` and on the dashboard. */
import { type InspectOptions, inspect } from "node:util";
import { markedValue } from "./read.js";

const WHOLE_ON_ONE_LINE: InspectOptions = {
  depth: null,
  maxArrayLength: null,
  maxStringLength: null,
  compact: true,
  breakLength: Number.POSITIVE_INFINITY,
};

/** Returns what the view `values` has written as Node prints it; undefined for any other bytes. */
export function valueText(
  bytes: Uint8Array,
  { itemsMax, ...layout }: InspectOptions & { readonly itemsMax?: number } = {},
): string | undefined {
  const found = markedValue(bytes, itemsMax);
  return found && inspect(found.value, { ...WHOLE_ON_ONE_LINE, ...layout });
}
