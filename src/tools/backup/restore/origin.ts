/** Tells a cluster from which continuous backup it was restored, so that it may continue in that target. */
import type { PdClient } from "../../../pd_client/index.js";
import { askPd, unlessMissing } from "../../import_export/index.js";
import type { Origin } from "../log/generations.js";
import { recordText } from "../log/record.js";

/** An older PD cannot store it. Its writer treats the target as another store's, and reports that. */
export async function saveOrigin(pd: PdClient, origin: Origin): Promise<void> {
  await unlessMissing(askPd(pd, "POST", "backup/origin", { origin: recordText(origin) }));
}
