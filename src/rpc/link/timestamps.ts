/** Timestamps over a link. A link batches its calls, so they need no stream of their own. */
import type { CallRoute, LinkStatus, Routes } from "./routes.js";

/** The request is a count and the answer the largest of so many timestamps, each as u64Bytes(). */
export const TIMESTAMPS_PATH = "/link/Timestamps";

/** Gives the largest of `count` new timestamps, at once if it can. */
export type TimestampSource = (count: number) => bigint | LinkStatus | Promise<bigint | LinkStatus>;

const U64_BYTES = 8;

export function u64Bytes(value: bigint): Uint8Array {
  const bytes = Buffer.allocUnsafe(U64_BYTES);
  bytes.writeBigUInt64LE(value);
  return bytes;
}

/** Returns the number at the start of `bytes`. */
export function leadingU64(bytes: Uint8Array): bigint {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getBigUint64(0, true);
}

export function withTimestamp(
  given: ReturnType<TimestampSource>,
  use: (ts: bigint) => ReturnType<CallRoute>,
): ReturnType<CallRoute> {
  if (given instanceof Promise) return given.then((later) => withTimestamp(later, use));
  return typeof given === "bigint" ? use(given) : given;
}

export function timestampRoutes(source: TimestampSource): Routes {
  return [[TIMESTAMPS_PATH, (count) => withTimestamp(source(Number(leadingU64(count))), u64Bytes)]];
}
