/** Tells a cluster from which continuous backup it was restored, so that it may continue in that target. */
import type { PdClient } from "../../../pd_client/index.js";
import { askPd, unlessMissing } from "../../import_export/index.js";
import type { Origin } from "../log/generations.js";
import { recordText } from "../log/record.js";

/** TiKV's PD has no such record, and runs no continuous backup. */
export async function saveOrigin(pd: PdClient, origin: Origin): Promise<void> {
  await unlessMissing(askPd(pd, "POST", "backup/origin", { origin: recordText(origin) }));
}
