/**
 * Makes the supervisor of a node's continuous backup, with a real thread for its writer. The target is the one in the
 * configuration, or else the one that the directory keeps.
 */
import { createHash } from "node:crypto";
import { isAbsolute, resolve } from "node:path";
import type { Loaded, PdConfig } from "../../base/config/index.js";
import { errorMessage, rethrowAssertion } from "../../base/index.js";
import { startWorker } from "../../base/os/index.js";
import { realTimers } from "../../base/timers/index.js";
import type { BackupSource } from "../../client/internal.js";
import {
  backupIdOf,
  backupLocation,
  parseLocation,
  readBackupKey,
  withoutCredentials,
} from "../../engine/external_storage/index.js";
import type { ContinuousNews, ContinuousPlan } from "../../tools/backup/index.js";
import { closeBackup } from "../private_dirs.js";
import type { Environment } from "../process/environment.js";
import { keepKeyPath, keptKeyPath, keptKeyPathFor, keyPathInEffect } from "./kept_key.js";
import {
  homeOf,
  type KeptTarget,
  keepsTarget,
  keepTarget,
  keptFileOf,
  noteCopy,
  originalOf,
  readKeptTarget,
} from "./kept_target.js";
import { isSamePlace } from "./same_place.js";
import { ContinuousBackup, type WriterThread } from "./supervisor.js";

export interface NodeBackup {
  readonly runner?: ContinuousBackup;
  /** What `backupIdOf` returns for the backup; "" if there is none, or if the kept one cannot continue. */
  readonly id: string;
  /** The target in effect, for PD's /config. */
  readonly target: string;
  /** Whether `backup.continuous` is given as "". */
  readonly isTurnedOff?: boolean;
  /** Makes the directory keep what was given. Call it when PD has the directory. */
  keep?(): Promise<void>;
}

export const NO_BACKUP: NodeBackup = { id: "", target: "" };

type Settings = Pick<Loaded<"pd">, "given"> & { readonly values: PdConfig };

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

/** `pdDir` is "" in memory. Throws TikvError for a given target or key that is wrong. */
export function continuousBackupOf(settings: Settings, pdDir: string, env: Environment): NodeBackup {
  const { given, values } = settings;
  const configured = values["backup.key-path"];
  const givenPath = given.has("backup.key-path") ? configured && resolve(configured) : undefined;
  const keyPath = givenPath ?? keptKeyPath(pdDir);
  const backup = backupOf(settings, givenPath, pdDir, env);
  const keep = async (): Promise<void> => {
    if (givenPath === "" && keyPathInEffect("", pdDir) !== "") {
      const fields = { component: "backup", reason: 'backup.key-path is given as ""' };
      env.logger.warn("the directory forgets its backup key, so new backups are not encrypted", fields);
    }
    // First, because the target's file may hold the only record of the path.
    if (pdDir !== "") await warnIfUnkept("backup.key-path", keepKeyPath(pdDir, keyPath, givenPath !== undefined), env);
    await warnIfUnkept("backup.continuous", noteCopy(pdDir), env);
    await backup.keep?.();
  };
  return { ...backup, keep };
}

/** A full disk must not keep a store from starting. */
async function warnIfUnkept(setting: string, keeping: Promise<void>, { logger }: Environment): Promise<void> {
  await keeping.catch((error: unknown) => {
    rethrowAssertion(error);
    const fields = { component: "backup", reason: errorMessage(error) };
    logger.warn(`the directory cannot record ${setting}, so give it at the next start too`, fields);
  });
}

/** `givenPath` is the absolute `backup.key-path` of this start, if it has that setting. */
function backupOf(settings: Settings, givenPath: string | undefined, pdDir: string, env: Environment): NodeBackup {
  const { given, values } = settings;
  const text = values["backup.continuous"].trim();
  if (text === "" && !given.has("backup.continuous")) return keptBackup(settings, givenPath, pdDir, env);
  const keep = async (kept?: Omit<KeptTarget, "home">): Promise<void> => {
    if (pdDir === "") return;
    // Versions that kept no target wrote to it for everybody to read. Rights that are granted after this start stay.
    if (kept !== undefined && isAbsolute(kept.target) && !keepsTarget(pdDir)) closeBackup(kept.target, env.logger);
    await warnIfUnkept("backup.continuous", keepTarget(pdDir, kept), env);
  };
  const turnOff = (): Promise<void> => {
    const fields = { component: "backup", reason: 'backup.continuous is given as ""' };
    if (keepsTarget(pdDir)) env.logger.warn("the continuous backup is turned off", fields);
    return keep();
  };
  if (text === "") return { ...NO_BACKUP, isTurnedOff: true, keep: turnOff };
  const location = parseLocation(text);
  const keyPath = givenPath ?? keptKeyPathFor(text, pdDir);
  const kept = {
    target: withoutCredentials(location),
    hadCredentials: location.kind === "s3" && location.accessKey !== "",
    keyPath,
    intervalMs: values["backup.interval"],
  };
  const target = location.kind === "local" ? kept.target : text;
  const { key, keyFault } = givenPath === undefined ? keyOrFault(keyPath, KEPT_KEY_FIX) : { key: keyIn(keyPath) };
  const own = { target, key, intervalMs: kept.intervalMs };
  if (keyFault !== undefined) return { runner: supervisorOf(own, values, env, keyFault), target, id: "" };
  const id = backupIdOf(target, keyPath);
  const original = originalOf(pdDir);
  if (original === undefined) return { runner: supervisorOf(own, values, env), target, id, keep: () => keep(kept) };
  const copyNow = (): ContinuousPlan["copy"] => {
    if (isAtHome(pdDir)) return undefined;
    // The writer refuses any target that has a backup. The original's is refused even while it is empty or missing.
    if (isSamePlace(original.target, kept.target)) throw new Error(original.refusal);
    return { refusal: original.refusal, ...keptFileOf(pdDir, kept) };
  };
  return { runner: supervisorOf({ ...own, copyNow }, values, env), target, id };
}

/** Whether the file names no other directory, as after the writer has separated a copy. */
function isAtHome(pdDir: string): boolean {
  const kept = readKeptTarget(pdDir);
  return kept?.home === homeOf(pdDir) && kept.copies === undefined;
}

const KEPT_KEY_FIX = 'restore the file, or set backup.continuous with backup.key-path: another file, or "" for no key';

function keyIn(path: string, remedyIfKept?: string): Uint8Array | undefined {
  return path === "" ? undefined : readBackupKey(path, "backup.key-path", remedyIfKept);
}

function keyOrFault(path: string, remedyIfKept?: string): { key?: Uint8Array | undefined; keyFault?: string } {
  try {
    return { key: keyIn(path, remedyIfKept) };
  } catch (error) {
    rethrowAssertion(error);
    return { keyFault: errorMessage(error) };
  }
}

/** A process that has asked for no backup starts even if it cannot continue this one, and raises its alarm. */
function keptBackup(
  { given, values }: Settings,
  givenPath: string | undefined,
  pdDir: string,
  env: Environment,
): NodeBackup {
  const kept = readKeptTarget(pdDir);
  if (kept === undefined) return NO_BACKUP;
  const { target } = kept;
  const keyPath = givenPath || kept.keyPath;
  const intervalMs = given.has("backup.interval") ? values["backup.interval"] : kept.intervalMs;
  const { key, keyFault } = keyOrFault(keyPath, givenPath ? undefined : KEPT_KEY_FIX);
  const fault = whyNotContinued(kept, pdDir) ?? originalOf(pdDir)?.refusal ?? keyFault;
  const runner = supervisorOf({ target, key, intervalMs }, values, env, fault);
  return { runner, target, id: fault === undefined ? backupIdOf(target, keyPath) : "" };
}

function whyNotContinued({ hadCredentials, home }: KeptTarget, pdDir: string): string | undefined {
  if (home !== homeOf(pdDir)) {
    const what = "the directory may be a copy: it was given its target at another path, or under another host name";
    return `${what}; in a copy, set backup.continuous to "" or to a new target, and in the original, set it again`;
  }
  // The host's role or profile may be of another account.
  if (!hadCredentials || process.env.AWS_ACCESS_KEY_ID) return undefined;
  const fix = "set backup.continuous, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
  return `the directory keeps its target without the credentials; ${fix}`;
}

interface OwnPlan extends Pick<ContinuousPlan, "intervalMs" | "key" | "target"> {
  /** Asked for each writer, because an earlier one may have separated the copy. Throws if none may start. */
  copyNow?(): ContinuousPlan["copy"];
}

/** With a `fault`, no writer ever starts, so nothing touches the target. */
function supervisorOf(
  { copyNow, ...own }: OwnPlan,
  config: PdConfig,
  env: Environment,
  fault?: string,
): ContinuousBackup {
  const shown = backupLocation(own.target).pathOf();
  const plan: ContinuousPlan = {
    ...own,
    targetId: createHash("sha256").update(shown).digest("hex"),
    retentionMs: config["backup.retention"],
    gcHoldMs: config["backup.gc-hold-time"],
    takesUnused: config["backup.restore-if-empty"],
  };
  const backup = new ContinuousBackup(plan, {
    logger: env.logger.child({ component: "backup", target: shown }),
    timers: realTimers,
    monotonicMs: () => env.clock.monotonicMs(),
    startThread: (source, tell, kept) => {
      if (fault !== undefined) throw new Error(fault);
      return startThread({ source, plan: { ...plan, ...kept, copy: copyNow?.() } }, tell);
    },
  });
  const lag = env.metrics.gauge({
    name: "rutile_backup_lag_seconds",
    help: "On the leading PD: the age of the newest state that the continuous backup can restore.",
  });
  env.metrics.onCollect(() => lag.set(backup.lagMs / 1000));
  return backup;
}
