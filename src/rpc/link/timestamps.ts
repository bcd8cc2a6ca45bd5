/** Timestamps over a link. A link batches its calls, so they need no stream of their own. */
import { MalformedWire } from "../../format/pb/index.js";
import type { CallRoute, LinkAnswer, LinkStatus } from "./routes.js";

/**
 * The request is a count and the answer the largest of this many timestamps, each as u64Bytes(). On a port, the id of
 * the cluster follows the count.
 */
export const TIMESTAMPS_PATH = "/link/Timestamps";

/** Gives the largest of `count` new timestamps, at once if it can. */
export type TimestampSource = (count: number) => bigint | LinkStatus | Promise<bigint | LinkStatus>;

export const U64_BYTES = 8;

export function u64Bytes(value: bigint): Uint8Array {
  const bytes = Buffer.allocUnsafe(U64_BYTES);
  bytes.writeBigUInt64LE(value);
  return bytes;
}

/** Returns the number at the start of `bytes`. Throws MalformedWire if they are too few. */
export function leadingU64(bytes: Uint8Array): bigint {
  if (bytes.length < U64_BYTES) throw new MalformedWire("a number is truncated");
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getBigUint64(0, true);
}

export function timestampRoute(source: TimestampSource): CallRoute {
  const answer = (given: bigint | LinkStatus): LinkAnswer => (typeof given === "bigint" ? u64Bytes(given) : given);
  return (count) => {
    const given = source(Number(leadingU64(count)));
    return given instanceof Promise ? given.then(answer) : answer(given);
  };
}
