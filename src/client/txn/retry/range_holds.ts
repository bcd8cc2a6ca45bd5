/** Asks the stores to keep writers out of the ranges that a retry reads (store/storage/lock/range_holds.ts). */
import { compareBytes, type KeyRange } from "../../../base/index.js";
import { DIRECT, packRangeHold, type RangeHold } from "../../../rpc/link/index.js";
import type { Backoffer } from "../../region/backoff.js";
import type { DirectRoute } from "../../region/request.js";
import type { TxnClientContext } from "../context.js";

/**
 * Holds ranges on the stores that lead them, and returns the function that ends the hold. Failures are ignored: a store
 * that holds nothing only lets a conflict happen.
 */
export async function holdRanges(
  hold: Omit<RangeHold, "context">,
  context: TxnClientContext,
  op: Backoffer,
): Promise<() => Promise<void>> {
  const routes = await leadersOf(hold.ranges, context, op);
  const send = (ranges: readonly KeyRange[]): Promise<unknown> =>
    Promise.all(
      routes.map((route) => {
        const request = packRangeHold({ ...hold, context: route.context, ranges });
        return context.parts.sender.sendDirectNow(
          route,
          DIRECT.hold,
          request,
          route.region.startKey,
          context.backgroundOp(),
        );
      }),
    );
  const sent = send(hold.ranges);
  const end = async (): Promise<void> => {
    await sent;
    await send([]);
  };
  try {
    await op.join(sent);
  } catch (error) {
    await context.background.run("end a hold", end);
    throw error;
  }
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
