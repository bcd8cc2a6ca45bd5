/** The locks of a run, and where regions split. */
import { utf8 } from "../../../src/base/index.js";
import { encodeArrayKey } from "../../../src/format/codec/index.js";
import { LISTS } from "../txn/keys.js";

export const NAMES = ["a", "b"];

/** In order. They also part the keys of one lock, whose commits then need several regions. */
export const LOCK_SPLIT_KEYS: readonly Uint8Array[] = [
  encodeArrayKey(["rutile", "lock", utf8("a"), "line"]),
  encodeArrayKey(["rutile", "lock", utf8("b"), "token"]),
  ...LISTS.map(utf8),
];
