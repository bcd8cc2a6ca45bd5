/**
 * Deletes, counts and checksums ranges of raw pairs. The stores' range commands take no limit and omit no key, so a
 * call that needs either scans the keys first.
 */
import { nextKey } from "../../base/index.js";
import { crc64 } from "../../base/kernel/index.js";
import { kvrpcpb, toBigInt } from "../../format/pb/index.js";
import { invalidArgument, isRawRefused } from "../errors.js";
import type { WireRange } from "../key_mode.js";
import { isDefaultCf } from "../options/rules.js";
import { addPairs } from "../pairs/checksum.js";
import type { RawChecksum } from "../pairs/types.js";
import type { Keyed } from "../region/chunks.js";
import { RELOAD } from "../region/request.js";
import { pairsOf } from "../region/scan.js";
import type { OperationOptions } from "../types.js";
import type { RawRequests } from "./requests.js";
import { deleteAll } from "./writes.js";

/** How many keys are scanned and held in memory at a time. */
const KEYS_AT_ONCE = 1024;

/** Returns the options for the next step of a call. All steps share the call's timeout. */
type Steps = () => OperationOptions;

function stepsOf(requests: RawRequests, options: OperationOptions): Steps {
  const op = requests.op(options);
  return () => ({ ...options, timeoutMs: op.leftMs() });
}

const isWhole = ({ omits }: WireRange, limit: number): boolean => omits === undefined && limit === Infinity;

/** Yields the first `limit` keys of a range in lists, none of which is empty. */
async function* firstKeys(
  requests: RawRequests,
  range: WireRange,
  limit: number,
  step: Steps,
): AsyncGenerator<readonly Keyed[], void> {
  let { start } = range;
  for (let left = limit; left > 0; left -= KEYS_AT_ONCE) {
    const most = Math.min(left, KEYS_AT_ONCE);
    const plan = { range: { ...range, start }, limit: most, pageSize: most, keyOnly: true };
    const keys: Keyed[] = [];
    for await (const { key } of pairsOf(requests.scan(plan, step(), false))) keys.push({ key });
    const last = keys.at(-1);
    if (last === undefined) return;
    yield keys;
    if (keys.length < most) return;
    start = nextKey(last.key);
  }
}

/** Deletes the first `limit` keys of a range. */
export async function deleteRange(
  requests: RawRequests,
  range: WireRange,
  limit: number,
  options: OperationOptions,
): Promise<void> {
  const step = stepsOf(requests, options);
  // With a limit, deleting the range up to the last scanned key would also delete keys that others put there meanwhile.
  if (isWhole(range, limit) && (await unlessRawRefused(deleteWhole(requests, range, options)))) return;
  for await (const keys of firstKeys(requests, range, limit, step)) await deleteAll(requests, keys, step());
}

async function deleteWhole(requests: RawRequests, range: WireRange, options: OperationOptions): Promise<true> {
  const { cf } = requests.options;
  await requests.ranges("RawDeleteRange", range, options, (region, { end, start }, op) =>
    requests.parts.sender.send(region, "RawDeleteRange", { startKey: start, endKey: end, cf }, op),
  );
  return true;
}

/** Resolves to undefined if a store refuses the call to protect transactional data. */
export function unlessRawRefused<T>(call: Promise<T>): Promise<T | undefined> {
  return call.catch((error: unknown) => {
    if (isRawRefused(error)) return undefined;
    throw error;
  });
}

/** Returns how many keys a range has, at most `limit`. */
export async function countRange(
  requests: RawRequests,
  range: WireRange,
  limit: number,
  options: OperationOptions,
): Promise<number> {
  if (isWhole(range, limit) && isDefaultCf(requests.options.cf)) {
    return Number((await sumAll(requests, range, options)).totalKvs);
  }
  let count = 0;
  const step = stepsOf(requests, options);
  for await (const keys of firstKeys(requests, range, limit, step)) count += keys.length;
  return count;
}

/** Returns the sums over the first `limit` pairs of a range. */
export async function sumRange(
  requests: RawRequests,
  range: WireRange,
  limit: number,
  options: OperationOptions,
): Promise<RawChecksum> {
  const { cf } = requests.options;
  if (!isDefaultCf(cf)) {
    throw invalidArgument(`cf: stores checksum the default column family only, not "${cf}"`);
  }
  if (isWhole(range, limit)) return sumAll(requests, range, options);
  const step = stepsOf(requests, options);
  const sum = { checksum: 0n, totalKvs: 0n, totalBytes: 0n };
  if (range.omits !== undefined) {
    const plan = { range, limit, pageSize: KEYS_AT_ONCE, keyOnly: false };
    for await (const pairs of requests.scan(plan, options, false)) addPairs(sum, pairs, crc64);
    return sum;
  }
  let last: Keyed | undefined;
  for await (const keys of firstKeys(requests, range, limit, step)) last = keys.at(-1);
  return last === undefined ? sum : sumAll(requests, { start: range.start, end: nextKey(last.key) }, step());
}

async function sumAll(requests: RawRequests, range: WireRange, options: OperationOptions): Promise<RawChecksum> {
  const sum = { checksum: 0n, totalKvs: 0n, totalBytes: 0n };
  await requests.ranges("RawChecksum", range, options, async (region, { end, start }, op) => {
    const algorithm = kvrpcpb.ChecksumAlgorithm.Crc64_Xor;
    const body = { algorithm, ranges: [{ startKey: start, endKey: end }] };
    const response = await requests.parts.sender.send(region, "RawChecksum", body, op);
    if (response === RELOAD) return RELOAD;
    sum.checksum ^= toBigInt(response.checksum);
    sum.totalKvs += toBigInt(response.totalKvs);
    sum.totalBytes += toBigInt(response.totalBytes);
    return response;
  });
  return sum;
}
