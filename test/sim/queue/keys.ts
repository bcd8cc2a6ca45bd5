/** The queue of a run, and where regions split in it. */
import { encodeArrayKey } from "../../../src/format/codec/index.js";

export const QUEUE = "q";

export const QUEUE_SPLIT_KEYS: readonly Uint8Array[] = [
  ["effect"],
  ...["active", "bell", "failed", "job-key", "lease", "waiting"].map((section) => [QUEUE, section]),
].map(encodeArrayKey);
