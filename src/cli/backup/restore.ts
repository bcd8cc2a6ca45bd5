/** `rutile ctl restore`: its flags, and the directories that it prepares. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import { type Manifest, type RestorePoint, restore, restorePoint } from "../../archive/index.js";
import { ToolError } from "../../base/index.js";
import { tsPhysical } from "../../codec/index.js";
import { momentText } from "../../transfer/index.js";
import { MOMENT_HELP, momentOf } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";
import {
  addRangeFlags,
  inSession,
  KEY_FLAG,
  type KeyFlags,
  noteBeside,
  placeOfFlags,
  type RangeFlags,
  rangeOfFlags,
  reportFiles,
} from "./shared.js";

const RESTORE_HELP = `
With --data-dir it makes a new directory: rutile ctl --data-dir ./data restore /backups/monday
A continuous backup gives any moment: rutile ctl --data-dir ./data restore s3://backups/shop --at 2026-03-01T14:05:00Z

To keep the id of a cluster of servers, run it twice: first with --pd-data-dir, before PD starts for the first time,
then without it, when PD and a store run.

Example:
  rutile ctl restore /backups/monday --pd-data-dir ./rutile-data/pd
  rutile start &
  rutile ctl restore /backups/monday`;

const MODE_KEYS = {
  V1: {},
  V1TTL: { "storage.enable-ttl": true },
  V2: { "storage.api-version": 2 },
};

/** A program's raised limits are not known here, and its pairs were within them. */
export const HIGHEST_LIMITS = {
  "storage.max-key-size": "64KiB",
  "raftstore.raft-entry-max-size": "1GiB",
};

/** A restore reads nothing again, so larger caches would only grow with the backup. */
const SMALL_CACHES = {
  "in-memory-engine.capacity": "16MiB",
  "storage.block-cache.capacity": "32MiB",
};

interface RestoreFlags extends KeyFlags, RangeFlags {
  readonly at?: bigint;
  readonly force?: boolean;
  readonly pdDataDir?: string;
}

export function addRestoreCommand(ctl: Command, context: CtlContext): void {
  const command = ctl
    .command("restore")
    .description("writes a backup into an empty cluster")
    .argument("<dir>", "directory of the backup, or s3://…")
    .option(
      "--at <moment>",
      `of a continuous backup: ${MOMENT_HELP} (default: the newest)`,
      momentOf,
    )
    .option("--pd-data-dir <dir>", "only prepares the directory of a PD that has never run")
    .option("--force", "also into a cluster with keys: those of the backup replace them")
    .option(...KEY_FLAG);
  addRangeFlags(command)
    .addHelpText("after", RESTORE_HELP)
    .action((given: string, flags: RestoreFlags) =>
      context.guard(() => run(context, given, flags)),
    );
}

async function run(context: CtlContext, given: string, flags: RestoreFlags): Promise<void> {
  const { at, force = false, pdDataDir } = flags;
  const range = rangeOfFlags(flags);
  const find = (): Promise<RestorePoint> => restorePoint(placeOfFlags(given, flags), at);
  if (pdDataDir !== undefined) {
    if (context.dataPath() !== undefined) {
      throw new InvalidArgumentError(
        "--data-dir prepares its PD by itself; leave --pd-data-dir out",
      );
    }
    const { manifest } = await find();
    await preparePd(context, pdDataDir, manifest);
    context.printOne(`cluster ${manifest.clusterId}`, { cluster_id: manifest.clusterId });
    return;
  }
  const point = await withDataDir(context, find);
  await inSession(context, async (session) => {
    const note = noteBeside(context, session);
    const selection = range && { range, keyspace: context.options.keyspace };
    const { changes, files } = await restore(point, session, { force, note, selection });
    session.progress.end();
    reportFiles(context, { ...point.manifest, files });
    for (const text of point.notes) note(text);
    if (point.log === undefined) return;
    const moment = momentText(BigInt(point.manifest.timestamp));
    context.printBelow(`Restored the moment ${moment}. Changes after this base: ${changes}.`);
  });
}

async function preparePd(context: CtlContext, dataDir: string, manifest: Manifest): Promise<void> {
  const { prepareNewPd } = await import("../recover/new_pd.js");
  await prepareNewPd(
    { dataDir, library: context.options.engineLibrary ?? "" },
    {
      clusterId: BigInt(manifest.clusterId),
      lastId: Number(manifest.nextId),
      untilMs: Number(tsPhysical(BigInt(manifest.timestamp))) + 1,
    },
  );
}

/** Returns the restore point. If --data-dir is missing or empty, it makes a store of the backup's key mode there. */
async function withDataDir(
  context: CtlContext,
  find: () => Promise<RestorePoint>,
): Promise<RestorePoint> {
  const path = context.dataPath();
  if (path === undefined) return find();
  const { holdsData } = await import("../directory/data_dir.js");
  // An interrupted restore may have left a PD alone, and a file system of its own is not empty.
  const isUsed =
    existsSync(path) && readdirSync(path).some((name) => name !== "pd" && name !== "lost+found");
  if (isUsed && !holdsData(path)) {
    throw new ToolError(`--data-dir: ${path} holds other files; name a new or empty directory`);
  }
  const point = await find();
  if (!holdsData(path)) await preparePd(context, join(path, "pd"), point.manifest);
  await context.endpoints({
    ...(isUsed ? {} : MODE_KEYS[point.manifest.mode]),
    ...HIGHEST_LIMITS,
    ...SMALL_CACHES,
  });
  return point;
}
