/** Turns the point in time of a flag into a timestamp of the cluster, whose time may differ from this machine's. */
import { tsPhysical } from "../../format/codec/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { checkInHistory, mustPd, timeOf } from "../../tools/import_export/index.js";
import { type PointInTime, timestampAt } from "./arguments.js";
import type { CtlContext } from "./context.js";

/** A smaller difference between the clocks is not worth a note. */
const SKEW_NOTED_MS = 60_000;

/** An age counts back from PD's present. */
export async function timestampIn(context: CtlContext, pd: PdClient, time: PointInTime): Promise<bigint> {
  if (time.kind === "timestamp") return time.ts;
  const nowTs = mustPd(await pd.getTimestamps(1));
  if (Math.abs(Number(tsPhysical(nowTs)) - Date.now()) > SKEW_NOTED_MS) {
    const clocks = `PD's time is ${timeOf(nowTs)}, and this machine's ${new Date().toISOString()}`;
    context.note(`${clocks}; ages and dates are interpreted by PD's clock`);
  }
  return timestampAt(time, nowTs);
}

/** As timestampIn, for a point in time whose keys are read. Throws ToolError if it is older than the store. */
export async function readableIn(context: CtlContext, pd: PdClient, time: PointInTime): Promise<bigint> {
  const at = await timestampIn(context, pd, time);
  const fix = "a backup has earlier points in time: rutile ctl restore --at, or rutile ctl undo --from";
  await checkInHistory(pd, at, fix);
  return at;
}
