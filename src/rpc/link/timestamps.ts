/** Timestamps over a link. A link batches its calls, so they need no stream of their own. */
import { MalformedWire } from "../../format/pb/index.js";
import type { CallRoute, LinkResponse, LinkStatus } from "./routes.js";

/**
 * The request is a count, and the response is the largest of that many new timestamps, each encoded by u64Bytes(). On a
 * TCP port, the cluster id follows the count.
 */
export const TIMESTAMPS_PATH = "/link/Timestamps";

/** Returns the largest of `count` new timestamps, synchronously if possible. */
export type TimestampSource = (count: number) => bigint | LinkStatus | Promise<bigint | LinkStatus>;

export const U64_BYTES = 8;

export function u64Bytes(value: bigint): Uint8Array {
  const bytes = Buffer.allocUnsafe(U64_BYTES);
  bytes.writeBigUInt64LE(value);
  return bytes;
}

/** Returns the u64 at the start of `bytes`. Throws MalformedWire if there are fewer than 8 bytes. */
export function leadingU64(bytes: Uint8Array): bigint {
  if (bytes.length < U64_BYTES) throw new MalformedWire("a number is truncated");
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getBigUint64(0, true);
}

export function timestampRoute(source: TimestampSource): CallRoute {
  const responseOf = (given: bigint | LinkStatus): LinkResponse =>
    typeof given === "bigint" ? u64Bytes(given) : given;
  return (count) => {
    const given = source(Number(leadingU64(count)));
    return given instanceof Promise ? given.then(responseOf) : responseOf(given);
  };
}
