/** `rutile ctl` backup, restore: a whole cluster into a directory, and from there. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import {
  backUp,
  type Manifest,
  restore,
  type Session,
  verifiedBackup,
} from "../../archive/index.js";
import { ToolError } from "../../base/index.js";
import { tsPhysical } from "../../codec/index.js";
import { ProgressLine } from "../../transfer/index.js";
import type { CtlContext } from "../ctl/context.js";

const BACKUP_HELP = `
Holds all raw keys, all transactional keys as of one timestamp, and what PD keeps: keyspaces, configuration,
schedulers, placement rules, region labels, GC barriers, and the keys of its etcd API. It names what it leaves out.
An interrupted backup goes on when the same command runs again.
In place of a directory, name s3://BUCKET/PREFIX, with BR's parameters such as ?endpoint=http://minio:9000.
The keys come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from access-key and secret-access-key there.

Examples:
  rutile ctl backup /backups/monday
  rutile ctl backup 's3://backups/monday?region=eu-west-1'
  rutile ctl backup verify /backups/monday       whether each file is as it was written
  rutile ctl restore /backups/monday             into a new cluster with the same key mode`;

const RESTORE_HELP = `
With --data-dir it makes a new directory: rutile ctl --data-dir ./data restore /backups/monday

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
const HIGHEST_LIMITS = { "storage.max-key-size": "64KiB", "raftstore.raft-entry-max-size": "1GiB" };

interface RestoreFlags {
  readonly force?: boolean;
  readonly pdDataDir?: string;
}

/** Adds the commands to `ctl`. */
export function addBackupCommands(ctl: Command, context: CtlContext): void {
  const backup = ctl
    .command("backup")
    .description("copies a whole cluster into a directory, or to S3");
  backup.addHelpText("after", BACKUP_HELP);
  backup
    .command("create", { isDefault: true })
    .description("makes a backup")
    .argument("<dir>", "an empty directory or s3://…, or that of a backup that was interrupted")
    .action((given: string) =>
      inSession(context, async (session) => {
        const manifest = await backUp(given, session, { note: noteBeside(context, session) });
        session.progress.end();
        report(context, manifest);
      }),
    );
  backup
    .command("verify")
    .description("checks the files of a backup")
    .argument("<dir>", "directory of the backup, or s3://…")
    .action((given: string) =>
      context.guard(async () => report(context, await verifiedBackup(given))),
    );
  ctl
    .command("restore")
    .description("writes a backup into an empty cluster")
    .argument("<dir>", "directory of the backup, or s3://…")
    .option("--pd-data-dir <dir>", "only prepares the directory of a PD that has never run")
    .option("--force", "also into a cluster with keys: those of the backup replace them")
    .addHelpText("after", RESTORE_HELP)
    .action((given: string, { force = false, pdDataDir }: RestoreFlags) => {
      if (pdDataDir !== undefined) {
        return context.guard(async () => {
          if (context.dataPath() !== undefined) {
            throw new InvalidArgumentError(
              "--data-dir prepares its PD by itself; leave --pd-data-dir out",
            );
          }
          const manifest = await verifiedBackup(given);
          await preparePd(context, pdDataDir, manifest);
          context.printOne(`cluster ${manifest.clusterId}`, { cluster_id: manifest.clusterId });
        });
      }
      return context.guard(async () => {
        const verified = await makeDataDir(context, given);
        await inSession(context, async (session) => {
          const note = noteBeside(context, session);
          report(context, await restore(given, session, { force, note, verified }));
        });
      });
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

/**
 * If --data-dir is missing or empty, checks the backup, makes a store of its key mode there, and returns
 * its manifest.
 */
async function makeDataDir(context: CtlContext, backup: string): Promise<Manifest | undefined> {
  const path = context.dataPath();
  if (path === undefined) return undefined;
  const { holdsData } = await import("../directory/data_dir.js");
  // An interrupted restore may have left a PD alone, and a file system of its own is not empty.
  const isUsed =
    existsSync(path) && readdirSync(path).some((name) => name !== "pd" && name !== "lost+found");
  if (isUsed && holdsData(path)) {
    await context.endpoints(HIGHEST_LIMITS);
    return undefined;
  }
  if (isUsed) {
    throw new ToolError(`--data-dir: ${path} holds other files; name a new or empty directory`);
  }
  const manifest = await verifiedBackup(backup);
  if (!holdsData(path)) await preparePd(context, join(path, "pd"), manifest);
  await context.endpoints({ ...MODE_KEYS[manifest.mode], ...HIGHEST_LIMITS });
  return manifest;
}

/** Returns a function that prints a note without mixing it into the line of progress. */
function noteBeside(context: CtlContext, { progress }: Session): (text: string) => void {
  return (text) => {
    progress.end();
    context.note(text);
  };
}

function inSession(context: CtlContext, work: (session: Session) => Promise<void>): Promise<void> {
  return context.guard(async () => {
    const progress = new ProgressLine();
    const config = await context.patientOptions();
    await context.usePd((pd) => work({ config, pd, progress })).finally(() => progress.end());
  });
}

/** Prints a line for each file, and a note for each thing that the backup leaves out. */
function report(context: CtlContext, { files, leftOut = [], timestamp }: Manifest): void {
  for (const what of leftOut) context.note(`left out: ${what}`);
  context.print(
    files.map(({ bytes, checksum, keyspace, name, pairs }) => ({
      file: name,
      keyspace: keyspace === "" ? undefined : keyspace,
      pairs,
      bytes,
      checksum,
      timestamp,
    })),
  );
}
