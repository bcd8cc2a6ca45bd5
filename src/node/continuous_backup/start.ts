/** Makes the supervisor of a node's continuous backup from the configuration, with a real thread for its writer. */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import type { PdConfig } from "../../base/config/index.js";
import { errorMessage } from "../../base/index.js";
import { startWorker } from "../../base/os/index.js";
import { realTimers } from "../../base/timers/index.js";
import type { BackupSource } from "../../client/internal.js";
import { backupLocation, parseLocation, readBackupKey } from "../../engine/external_storage/index.js";
import type { ContinuousNews, ContinuousPlan } from "../../tools/backup/index.js";
import type { Environment } from "../process/environment.js";
import { ContinuousBackup, type WriterThread } from "./supervisor.js";

function startThread(
  data: { readonly source: BackupSource; readonly plan: ContinuousPlan },
  tell: (news: ContinuousNews) => void,
): WriterThread {
  const thread = startWorker<ContinuousNews>(new URL("../../tools/backup/thread/main.js", import.meta.url), { data });
  const onEnd = (cause: unknown): void =>
    tell({ kind: "ended", failure: `its thread has exited: ${errorMessage(cause)}` });
  thread.on("message", tell).on("error", onEnd).on("exit", onEnd);
  return { send: (order) => thread.postMessage(order), end: () => thread.terminate() };
}

/** Returns undefined if the configuration asks for none. Throws TikvError for a wrong target or key. */
export function continuousBackupOf(config: PdConfig, env: Environment): ContinuousBackup | undefined {
  const [given, keyPath] = [config["backup.continuous"].trim(), config["backup.key-path"]];
  if (given === "") return undefined;
  const location = parseLocation(given);
  const target = location.kind === "local" ? resolve(location.path) : given;
  const shown = backupLocation(target).pathOf();
  const plan: ContinuousPlan = {
    target,
    targetId: createHash("sha256").update(shown).digest("hex"),
    key: keyPath === "" ? undefined : readBackupKey(keyPath, "backup.key-path"),
    intervalMs: config["backup.interval"],
    retentionMs: config["backup.retention"],
    gcHoldMs: config["backup.gc-hold-time"],
    takesUnused: config["backup.restore-if-empty"],
  };
  const backup = new ContinuousBackup(plan, {
    logger: env.logger.child({ component: "backup", target: shown }),
    timers: realTimers,
    monotonicMs: () => env.clock.monotonicMs(),
    startThread: (source, tell, kept) => startThread({ source, plan: { ...plan, ...kept } }, tell),
  });
  const lag = env.metrics.gauge({
    name: "rutile_backup_lag_seconds",
    help: "On the leading PD: the age of the newest state that the continuous backup can restore.",
  });
  env.metrics.onCollect(() => lag.set(backup.lagMs / 1000));
  return backup;
}
