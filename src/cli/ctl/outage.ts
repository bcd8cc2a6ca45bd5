/**
 * What `rutile ctl` adds to PD's records of stores and Regions. These keep a dead leader for as long as
 * no other is elected, so it asks the dashboard, which asks the stores.
 */
import { fromHex, rethrowAssertion } from "../../base/index.js";
import { printWireKey } from "../../format/codec/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { askPd } from "../../tools/import_export/index.js";
import type { CtlContext } from "./context.js";

/** A part of GET /dashboard/api/overview. */
interface Overview {
  readonly stores: readonly {
    readonly id: number;
    readonly isLost: boolean;
    readonly disk?: string;
  }[];
  readonly regions: {
    readonly unavailable?: {
      readonly withoutMajority: number;
      readonly stores: readonly number[];
      readonly rangesTotal: number;
      readonly ranges: readonly { readonly start: string; readonly end: string }[];
    };
  };
}

function keyText(hex: string, ifEmpty: string): string {
  return hex === "" ? ifEmpty : printWireKey(fromHex(hex));
}

/**
 * Notes disks in trouble, and which keys cannot be read because Regions lack a majority. Returns the ids of
 * the stores that run; undefined if no Region lacks one, or if the dashboard does not answer this client.
 */
export async function noteOutage(context: CtlContext, pd: PdClient): Promise<ReadonlySet<number> | undefined> {
  const asking = askPd(pd, "GET", "/dashboard/api/overview") as Promise<Overview>;
  const overview = await asking.catch(rethrowAssertion);
  for (const { disk, id } of overview?.stores ?? [])
    if (disk !== undefined) context.note(`the disk of store ${id} is ${disk}`);
  const unavailable = overview?.regions.unavailable;
  if (overview === undefined || !unavailable?.withoutMajority) return undefined;
  const { ranges, rangesTotal, stores, withoutMajority } = unavailable;
  const named = ranges.map(
    ({ end, start }) => `from ${keyText(start, "the first key")} to ${keyText(end, "the last key")}`,
  );
  if (rangesTotal > ranges.length) named.push(`and in ${rangesTotal - ranges.length} more ranges`);
  const regions = withoutMajority === 1 ? "1 Region has" : `${withoutMajority} Regions have`;
  context.note(
    `keys cannot be read or written ${named.join(", ")}: ${regions} no majority; ` +
      `stores that do not answer: ${stores.join(", ")}`,
  );
  return new Set(overview.stores.filter(({ isLost }) => !isLost).map(({ id }) => id));
}
