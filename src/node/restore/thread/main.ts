/**
 * The thread of backup.restore-if-empty. It runs a store without ports and without a continuous backup on the
 * directory, and writes the newest point in time into it. Its starter holds the lock of the restore, and ends it.
 */

import { join } from "node:path";
import { errorMessage, NULL_LOGGER, ToolError, withoutSecrets } from "../../../base/index.js";
import { starter } from "../../../base/os/index.js";
import { sleep } from "../../../base/timers/index.js";
import { backupLocation, readBackupKey } from "../../../engine/external_storage/index.js";
import { isMarkedNew, markNewCommand, newestPoint, type RestorePoint, restoreAt } from "../../../tools/backup/index.js";
import { startEmbedded } from "../../embedded.js";
import { contradictedModeKey } from "../../key_mode.js";
import { embeddedConfig } from "../../thread/program.js";
import { engineFlags, restoreCommand } from "../command.js";
import { type Filling, restoreDirectory } from "../directory.js";
import { RESTORE_IF_EMPTY } from "../keys.js";
import { hasMark } from "../mark.js";
import type { RestoreNews, RestoreTask } from "./protocol.js";

const { data: task, port } = starter<RestoreTask>();
const { dirs, given, values } = task;
const from = values["backup.continuous"].trim();
const keyFile = values["backup.key-path"] || undefined;
/** A process has one RocksDB library, so the restore takes that of the store. */
const engine = { binding: values["engine.binding"], library: values["engine.library"] };

const tell = (news: RestoreNews): void => port.postMessage(news);
const note = (text: string): void => tell({ kind: "log", level: "warn", text });

/** Returns undefined if the target is new. */
async function findPoint(): Promise<RestorePoint | undefined> {
  const key = keyFile === undefined ? undefined : readBackupKey(keyFile, "backup.key-path");
  const place = backupLocation(from, { key });
  const point = await newestPoint(place, { note, sleep });
  if (point === undefined && hasMark(dirs.base)) throw new ToolError(`${place.pathOf()} no longer holds a backup`);
  if (point === undefined && !(await isMarkedNew(place))) {
    const fix = `mount its volume, or if this is the first deployment, run \`${markNewCommand(place)}\``;
    throw new ToolError(`${place.pathOf()} holds no backup; ${fix}`);
  }
  const mode = point?.manifest.mode;
  const wrong = mode && contradictedModeKey(mode, values, given);
  if (wrong === undefined) return point;
  throw new ToolError(`the backup's key mode is ${mode}, but ${wrong} is ${values[wrong]}; remove that setting`);
}

async function fill(point: RestorePoint, { keys }: Filling): Promise<void> {
  const config = embeddedConfig({
    ...keys,
    "engine.binding": engine.binding,
    "engine.library": engine.library,
    "storage.reserve-space": `${values["storage.reserve-space"]}B`,
  });
  const node = await startEmbedded(dirs.base, config, NULL_LOGGER, { dirs, makeWay: () => {} });
  // The client of a store that has failed would wait long for it to recover.
  const failed = new Promise<never>((_, reject) =>
    node.failed.addEventListener("abort", () => reject(node.failed.reason)),
  );
  await Promise.race([restoreAt(node.pdAddress, point, note), failed]).finally(node.stop);
}

async function restoreIfThereIsBackup(): Promise<void> {
  const point = await findPoint();
  if (point === undefined) {
    tell({
      kind: "log",
      level: "info",
      text: "the target has no backup, so the store starts empty",
    });
    return;
  }
  const { manifest } = point;
  const flags = engineFlags(engine.binding, engine.library);
  const full = restoreCommand({ from, keyFile, flags }, point);
  const isForCtl = join(dirs.pd) === join(dirs.base, "pd");
  const command = isForCtl ? full : { ...full, words: "" };
  note(`the directory is empty, so the store is restored from ${full.source} as of ${full.at}`);
  for (const text of point.notes) note(text);
  const job = { dirs, engine, manifest, command, isAutomatic: true, force: false, note };
  await restoreDirectory(job, (filling) => fill(point, filling));
  tell({ kind: "log", level: "info", text: "the store is restored" });
}

function failureOf(error: unknown): string {
  const why = withoutSecrets(errorMessage(error));
  if (hasMark(dirs.base)) return `the restore of ${dirs.base} has not finished: ${why}; the next start resumes it`;
  const onPurpose = `to begin with an empty store, start once without ${RESTORE_IF_EMPTY}`;
  return `${dirs.base} is empty, and its backup cannot be restored: ${why}; ${onPurpose}`;
}

void restoreIfThereIsBackup()
  // Assertions: the work of this thread ends, and its owner reports the message.
  .then(() => undefined, failureOf)
  .then((failure) => tell({ kind: "ended", failure }));
