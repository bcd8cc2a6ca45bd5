/** `backupStatus()`: asks the leading PD how the continuous backup fares. */
import { tsPhysical } from "../format/codec/index.js";
import type { PdClient } from "../pd_client/index.js";
import { ClientError } from "./errors.js";
import type { BackupStatus } from "./options/backup.js";

export async function backupStatusOf(pd: PdClient): Promise<BackupStatus> {
  const reply = await pd.getBackupStatus();
  if (!reply.ok) {
    const remedy = "Check that PD runs, and that its version has backupStatus().";
    const text = `backupStatus: ${reply.error.message}`;
    throw new ClientError("RUTILE:Client:PdUnavailable", text, { remedy });
  }
  const { fault, lagMs, restorableTs: timestamp } = reply.value;
  const time = timestamp === undefined ? undefined : new Date(Number(tsPhysical(timestamp)));
  return { timestamp, time, lagMs, fault };
}
