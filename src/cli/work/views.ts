/** Keeps `ctl put` from storing what a program's view `values` cannot read. That would fail each scan over the key. */

import { InvalidArgumentError } from "commander";
import { fallbackTo, rethrowAssertion, ToolError, utf8Decode } from "../../base/index.js";
import type { Client, Transaction } from "../../client/index.js";
import { arrayPrefixRange, CounterValue, decodeArrayKey, quoteKey } from "../../format/codec/index.js";
import { decodedText } from "../ctl/output.js";

export const VIEWS = ["bytes", "values"] as const;
export type ViewName = (typeof VIEWS)[number];

const ADVICE = "pass --view values to store JSON as such a record, or --view bytes to store the value unchanged";

const isRecord = (value: Uint8Array | undefined): boolean => value !== undefined && decodedText(value) !== undefined;

/** Returns the bytes that a view stores for a value of the command line. */
export async function storedIn(view: ViewName | undefined, given: Uint8Array): Promise<Uint8Array> {
  if (view !== "values") return given;
  const { parseJson, VALUES } = await import("../../client/internal.js");
  let value: unknown;
  try {
    value = parseJson(utf8Decode(given).replace(/^\uFEFF/, ""), given);
  } catch (error) {
    rethrowAssertion(error);
    throw new InvalidArgumentError(
      "--view values: the value is not valid JSON; a string needs quotes, as in '\"Ada\"'",
    );
  }
  return VALUES.bytes("the value", value);
}

/** Throws ToolError if `value` would replace a record. Returns a note if it would only lie beside some. */
export async function checkView(
  store: Client | Transaction,
  key: Uint8Array,
  value: Uint8Array,
): Promise<string | undefined> {
  if (isRecord(value) || CounterValue.of(value) !== undefined) return undefined;
  const present = await store.get(key);
  if (isRecord(present)) {
    const what = `${quoteKey(key)} holds a record of the values view, which would be unable to read this value`;
    throw new ToolError(`${what}; ${ADVICE}`);
  }
  const parent = decodeArrayKey(key)?.slice(0, -1) ?? [];
  if (present !== undefined || parent.length === 0) return undefined;
  // A client's rights may end at the key.
  const [first] = await store
    .scan({ ...arrayPrefixRange(parent), limit: 1 })
    .toArray()
    .catch(fallbackTo([]));
  if (!isRecord(first?.value)) return undefined;
  return `the adjacent keys hold records of the values view, whose scans fail at this value; ${ADVICE}`;
}
