/** Asks the stores to keep writers out of the ranges that a retry reads (store/storage/lock/range_holds.ts). */
import { compareBytes, hullOf, type KeyRange } from "../../../base/index.js";
import { DIRECT, packRangeHold, RANGE_HOLD_MS_MAX, type RangeHold } from "../../../rpc/link/index.js";
import type { Backoffer } from "../../region/backoff.js";
import type { DirectRoute } from "../../region/request.js";
import type { TxnClientContext } from "../context.js";

const HELD_RANGES_MAX = 16;

/**
 * Returns few enough ranges that cover `all`. It closes the gaps between the neighbours with the longest common prefix,
 * so that it rarely holds a table that lies between two others.
 */
export function fewRanges(all: readonly KeyRange[]): KeyRange[] {
  const sorted = all.toSorted((a, b) => compareBytes(a.start, b.start));
  const gaps = sorted.slice(1).map(({ start }, i) => {
    const before = (sorted[i] as KeyRange).start;
    return { at: i + 1, common: start.findIndex((byte, j) => byte !== before[j]) };
  });
  const widest = gaps.sort((a, b) => a.common - b.common).slice(0, HELD_RANGES_MAX - 1);
  const cuts = [0, ...widest.map(({ at }) => at).sort((a, b) => a - b)];
  return all.length === 0 ? [] : cuts.map((from, i) => sorted.slice(from, cuts[i + 1]).reduce(hullOf));
}

/**
 * Holds ranges on the stores that lead them. Returns the function that ends the hold, or undefined if no store has
 * taken it. Failures are ignored: a store that holds nothing only lets a conflict happen.
 */
export async function holdRanges(
  hold: Omit<RangeHold, "context">,
  context: TxnClientContext,
  op: Backoffer,
): Promise<(() => Promise<void>) | undefined> {
  const { background, parts } = context;
  const routes = await leadersOf(hold.ranges, context, op);
  const untilMs = parts.time.nowMs() + hold.holdMs;
  const send = async (ranges: readonly KeyRange[]): Promise<boolean> => {
    const holdMs = Math.max(0, untilMs - parts.time.nowMs());
    const replies = routes.map((route) => {
      const request = packRangeHold({ ...hold, context: route.context, ranges, holdMs });
      return parts.sender.sendDirectNow(route, DIRECT.hold, request, route.region.startKey, context.backgroundOp());
    });
    return (await Promise.all(replies)).some((reply) => reply.ok || reply.error.sent);
  };
  let sent = send(hold.ranges);
  // One request at a time, so that none overtakes the end.
  const sendNext = async (ranges: readonly KeyRange[]): Promise<void> => {
    sent = sent.then(() => send(ranges));
    await sent;
  };
  let cancel: (() => void) | undefined;
  const renewLater = (): void => {
    if (untilMs - parts.time.nowMs() <= RANGE_HOLD_MS_MAX) return;
    const renew = (): void => {
      renewLater();
      void background.run("renew a hold", () => sendNext(hold.ranges));
    };
    cancel = parts.time.after(RANGE_HOLD_MS_MAX / 4, renew, true);
  };
  const end = (): Promise<void> => {
    cancel?.();
    return sendNext([]);
  };
  try {
    if (!(await op.join(sent))) return undefined;
  } catch (error) {
    await background.run("end a hold", end);
    throw error;
  }
  renewLater();
  return end;
}

async function leadersOf(
  ranges: readonly KeyRange[],
  { parts }: TxnClientContext,
  op: Backoffer,
): Promise<DirectRoute[]> {
  const routes = new Map<number, DirectRoute>();
  for (const { end, start } of ranges) {
    for (let key = start; ; ) {
      const region = await parts.locator.locate(key, op);
      const route = parts.sender.directRoute(region);
      if (route !== undefined) routes.set(route.storeId, route);
      key = region.endKey;
      if (key.length === 0 || (end.length > 0 && compareBytes(key, end) >= 0)) break;
    }
  }
  return [...routes.values()];
}
