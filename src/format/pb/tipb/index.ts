/** The messages of pushed-down plans. Apart from ../index.ts, since only the coprocessor loads them. */
import protobuf from "protobufjs/minimal.js";
import { tipb } from "#pb/tipb.js";
import { StrictReader } from "../strict_reader.js";

export { tipb };

/** Messages in messages: a long chain of ORs is a deep one (TiKV's end-point-recursion-limit). */
const DEPTH_MAX = 1000;

/** Decodes a plan, which may be nested more deeply than other messages. Throws when it is malformed. */
export function decodePlan<T>(codec: { decode(reader: StrictReader): T }, bytes: Uint8Array): T {
  const reader: { recursionLimit?: number } = protobuf.Reader;
  const usual = reader.recursionLimit;
  reader.recursionLimit = DEPTH_MAX;
  try {
    return codec.decode(new StrictReader(bytes));
  } finally {
    if (usual !== undefined) reader.recursionLimit = usual;
  }
}
