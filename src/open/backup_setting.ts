/** Refuses continuous backup settings that cannot take effect, because another process runs the store. */
import { join } from "node:path";
import { invalidArgument } from "../client/internal.js";
import { loadStorage } from "./backup.js";
import type { OpenOptions } from "./target.js";

type Keys = NonNullable<OpenOptions["config"]>;

/**
 * The settings that only the process of a store can apply. `backup.key-path` is not one, because `db.backup()` uses it.
 */
const STORE_SETTINGS = ["continuous", "retention", "interval", "gc-hold-time", "restore-if-empty"];

export function refuseBackupOfCluster(config: Keys): void {
  const key = STORE_SETTINGS.map((name) => `backup.${name}`).find((it) => config[it]);
  if (key === undefined) return;
  const fix = "remove it here, and set it in the configuration of each host";
  throw invalidArgument(`config: ${key} cannot take effect, because a client of a cluster runs no store; ${fix}`);
}

/** Throws InvalidArgument if a guest configures a different continuous backup than the owner of `dir` runs. */
export async function checkOwnersBackup(
  dir: string,
  keys: Readonly<Record<string, unknown>>,
  ownersId: string | undefined,
): Promise<void> {
  const { "backup.continuous": given, "backup.key-path": givenKey } = keys;
  if (given === undefined || ownersId === undefined) return;
  const target = `${given}`.trim();
  const keyPath = givenKey ?? (target && (await import("../node/internal.js")).keptKeyPathFor(target, join(dir, "pd")));
  if (ownersId === (target && (await loadStorage()).backupIdOf(target, `${keyPath}`))) return;
  const other = target === "" ? "a continuous backup" : "a continuous backup with another target or key file";
  const why = `${dir} is open in a process that runs ${ownersId === "" ? "no continuous backup" : other}`;
  const fix = "close the directory in all other processes, and open it first with this setting";
  throw invalidArgument(`config: backup.continuous cannot take effect, because ${why}; ${fix}`);
}
