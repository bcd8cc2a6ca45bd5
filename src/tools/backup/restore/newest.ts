/** The restore that a store gives itself before it serves (src/node/restore). */
import type { BackupPlace } from "../../../engine/external_storage/index.js";
import { PdClient } from "../../../pd_client/index.js";
import { PATIENCE_MS, ProgressLine } from "../../import_export/index.js";
import { MANIFEST_NAME } from "../snapshot/manifest.js";
import { continuousAt, type RestorePoint, restorePoint } from "./point.js";
import { restore } from "./restore.js";

/** Returns undefined only if the place has no trace of a backup. Throws if it has one that gives no moment. */
export async function newestPoint(place: BackupPlace): Promise<RestorePoint | undefined> {
  const hasBackup = (await continuousAt(place)).length > 0 || (await place.input(MANIFEST_NAME));
  return hasBackup ? restorePoint(place, undefined) : undefined;
}

/** Writes all of `point` into the empty store whose PD is at `address`. */
export async function restoreAt(
  address: string,
  point: RestorePoint,
  note: (text: string) => void,
): Promise<void> {
  const patience = { timeoutMs: PATIENCE_MS, retryBudgetMs: PATIENCE_MS };
  const config = { pdEndpoints: [address], apiVersion: "auto", cf: "", ...patience } as const;
  const pd = new PdClient({ endpoints: [address] });
  const session = { config, pd, progress: new ProgressLine() };
  await restore(point, session, { force: false, note }).finally(() => pd.close());
}
