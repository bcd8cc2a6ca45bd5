/** `rutile ctl backup`: makes a backup, and tells what one holds. */
import type { Command } from "commander";
import { backUp, logTargetAt, readManifest, survey, verifiedBackup } from "../../archive/index.js";
import { ToolError } from "../../base/index.js";
import { timeOf } from "../../transfer/index.js";
import type { CtlContext } from "../ctl/context.js";
import { addRestoreCommand } from "./restore.js";
import {
  inSession,
  KEY_FLAG,
  type KeyFlags,
  keyOfFlags,
  noteBeside,
  placeOfFlags,
  reportFiles,
} from "./shared.js";
import { addUndoCommand } from "./undo.js";

const BACKUP_HELP = `
Holds all raw keys, all transactional keys as of one timestamp, and what PD keeps: keyspaces, configuration,
schedulers, placement rules, region labels, GC barriers, and the keys of its etcd API. It names what it leaves out.
An interrupted backup goes on when the same command runs again.
In place of a directory, name s3://BUCKET/PREFIX, with BR's parameters such as ?endpoint=http://minio:9000.
The keys come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from access-key and secret-access-key there.
For a backup that restores any moment, set backup.continuous in the configuration.

Examples:
  rutile ctl backup /backups/monday
  rutile ctl backup 's3://backups/monday?region=eu-west-1'
  rutile ctl backup verify /backups/monday       whether each file is as it was written
  rutile ctl backup status s3://backups/shop     the moments that a continuous backup can restore
  rutile ctl restore /backups/monday             into a new cluster with the same key mode`;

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
    .option(...KEY_FLAG)
    .action((given: string, flags: KeyFlags) =>
      inSession(context, async (session) => {
        const manifest = await backUp(given, session, {
          key: keyOfFlags(flags),
          note: noteBeside(context, session),
        });
        session.progress.end();
        reportFiles(context, manifest);
      }),
    );
  const looks = {
    status: "shows the moments that a backup can restore",
    verify: "checks the files of a backup",
  };
  for (const [name, description] of Object.entries(looks)) {
    backup
      .command(name)
      .description(description)
      .argument("<dir>", "directory of the backup, or s3://…")
      .option(...KEY_FLAG)
      .action((given: string, flags: KeyFlags) =>
        context.guard(() => look(context, given, flags, name === "verify")),
      );
  }
  addRestoreCommand(ctl, context);
  addUndoCommand(ctl, context);
}

function momentsRow(firstTs: bigint, lastTs: bigint) {
  return {
    from: timeOf(firstTs),
    to: timeOf(lastTs),
    from_timestamp: `${firstTs}`,
    to_timestamp: `${lastTs}`,
  };
}

async function look(
  context: CtlContext,
  given: string,
  flags: KeyFlags,
  readsAll: boolean,
): Promise<void> {
  const place = placeOfFlags(given, flags);
  const target = await logTargetAt(place);
  if (target === undefined && readsAll) return reportFiles(context, await verifiedBackup(place));
  if (target === undefined) {
    const ts = BigInt((await readManifest(place)).timestamp);
    return context.print([{ ...momentsRow(ts, ts), bases: 1 }]);
  }
  const { problems, spans } = await survey(target, readsAll);
  context.print(
    spans.map(({ bases, firstTs, lastTs }) => ({ ...momentsRow(firstTs, lastTs), bases })),
  );
  for (const { end, lastTs } of spans)
    if (end !== undefined) context.note(`moments end at ${timeOf(lastTs)}: ${end}`);
  if (problems.length > 0) throw new ToolError(problems.join("; "));
  if (spans.length === 0) throw new ToolError(`${place.pathOf()} has no complete base yet`);
}
